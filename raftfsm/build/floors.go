package build

import "gavel/raftfsm/escrow"

// Since RulesOperated a cheap build has a least stake, and a lottery's builder has a price.
// docs/spec/PROTOCOL.md, 7.1 and 10.5, has the reasons.

// leastStake is what rechecks and a full panel cost. Every fine is at most S, so with a smaller
// stake the requester would pay for a forger's dispute.
func (t *Terms) leastStake(p *Params, rules Rules) escrow.Credits {
	if !rules.Has(RuleLeastStake) {
		return 0
	}
	return escrow.Credits(t.Validators+1)*p.ValidatorFee + t.panelFees(p)
}

// panelFees is what a panel of 2k+1 seats earns.
func (t *Terms) panelFees(p *Params) escrow.Credits {
	b := Build{Terms: *t}
	return escrow.Credits(b.fullPanel()) * b.seatRuns(RoundPanel, 1) * p.ValidatorFee
}

// drawnPrice is what a lottery's builder earns, and 0 in other lanes. An unpaid builder would gain by
// claiming a timeout. The price is at most the upload fee, which every budget has and escrow no longer pays.
func (e *Env) drawnPrice(rules Rules) escrow.Credits {
	if !rules.Has(RuleLotteryPaysBuilder) || e.Pool.Lane != LaneLottery {
		return 0
	}
	return min(e.Params.ValidatorFee, e.Params.UploadFee)
}

// bidPrice is what the builder earns for a result that nobody could confirm.
func (b *Build) bidPrice(e *Env) escrow.Credits {
	return b.metered(e, b.Price) + e.drawnPrice(b.Rules)
}
