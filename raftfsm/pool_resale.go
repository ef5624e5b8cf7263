package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// resells reports whether t is a resale command and the rules include build.RuleResale.
func resells(t build.Type, rules build.Rules) bool {
	return rules.Has(build.RuleResale) && (t == build.TypeOffer || t == build.TypeWithdrawOffer || t == build.TypeTakeOffer)
}

// applyResale applies a requester's resale command.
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

// withdrawOffers cancels the resale offers of an account whose key was revoked, because the key may have
// been stolen and the thief may have made the offers.
func (ms *markets) withdrawOffers(seller ID) {
	for _, k := range ms.inOrder() {
		if k.WithdrawOffers(seller) {
			ms.touch(kindMarket, k.ID)
		}
	}
}

// LeastLeaseBid returns the lowest bid for a lease period that a pool accepts
// now, or 0 if the pool has no leases.
func (s *State) LeastLeaseBid(pool *build.Pool) escrow.Credits {
	if pool.Lane != build.LaneLease {
		return 0
	}
	e := s.readOnlyEnv(pool)
	return e.Market.LeastBid(e)
}
