package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// resells says that a command is one of build.RuleResale, and that the rules have it.
func resells(t build.Type, rules build.Rules) bool {
	return rules.Has(build.RuleResale) && (t == build.TypeOffer || t == build.TypeWithdrawOffer || t == build.TypeTakeOffer)
}

// applyResale carries out such a command of a requester.
func (s *State) applyResale(m *build.Command) build.Outcome {
	switch m.Type {
	case build.TypeOffer:
		return decoded(m, func(p *build.MakeOffer) build.Outcome {
			return s.onMarket(p.Pool, func(e *build.Env, k *build.Market) build.Outcome { return k.Offer(e, m.Sender, p) })
		})
	case build.TypeWithdrawOffer:
		return decoded(m, func(p *build.WithdrawOffer) build.Outcome {
			return s.onMarket(p.Pool, func(_ *build.Env, k *build.Market) build.Outcome { return k.WithdrawOffer(m.Sender, p) })
		})
	}
	return decoded(m, func(p *build.TakeOffer) build.Outcome {
		return s.onMarket(p.Pool, func(e *build.Env, k *build.Market) build.Outcome { return k.Take(e, m.Sender, p) })
	})
}

// withdrawOffers ends the offers of an account whose key is revoked. A thief may have made them.
func (ms *markets) withdrawOffers(seller ID) {
	for _, k := range ms.inOrder() {
		if k.WithdrawOffers(seller) {
			ms.touch(kindMarket, k.ID)
		}
	}
}

// LeastLeaseBid is the least bid for a period that a pool takes now, and 0 if it has no leases.
func (s *State) LeastLeaseBid(pool *build.Pool) escrow.Credits {
	if pool.Lane != build.LaneLease {
		return 0
	}
	e := s.reading(pool)
	return e.Market.LeastBid(e)
}
