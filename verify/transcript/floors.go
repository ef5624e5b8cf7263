package transcript

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file checks the minimum stake and the lottery's price (PROTOCOL 7.1 and 10.5).

// leastStake returns the minimum stake for a build with k validators, which covers the fees of a dispute. These are k +
// 1 fees for repeated runs, and 2k + 1 fees for a panel of extra validators.
func (j *judge) leastStake(k int) escrow.Credits {
	if !j.priced(build.RuleLeastStake) {
		return 0
	}
	return escrow.Credits(k+1)*j.t.Params.ValidatorFee + escrow.Credits(2*k+1)*j.panelFee(j.t.Params.ValidatorFee)
}

// lotteryPrice returns the builder's pay in a pool that uses execution tickets. The pay is the validator fee or the
// upload fee, whichever is lower. In other pools it is 0.
func (j *judge) lotteryPrice() escrow.Credits {
	if !j.priced(build.RuleLotteryPaysBuilder) || j.t.Pool.Lane != build.LaneLottery {
		return 0
	}
	return min(j.t.Params.ValidatorFee, j.t.Params.UploadFee)
}

// bidPrice returns the price of the whole build according to the builder's bid. A pool with execution tickets has no
// bids, so there it returns j.lotteryPrice().
func (j *judge) bidPrice() escrow.Credits {
	if w := j.attempts.winner; j.timed() && w != nil {
		return j.timedBid(*w)
	}
	return j.metered(j.b.Price) + j.lotteryPrice()
}

// sampledAnyway reports whether validators are drawn regardless of the sampling. That happens if the builder's run hit a
// limit, or if the builder did not deliver (PROTOCOL 8.2).
func (j *judge) sampledAnyway() bool {
	w := j.attempts.winner
	return j.priced(build.RuleLimitAlwaysValidated) && j.b.Terms.SamplePPM < ppm && !j.once() && w.opened() && (w.limited() || j.b.KeptBack)
}

// once reports whether the terms ask for a single run, without validators: a sampling rate of 0 (PROTOCOL 7.10).
func (j *judge) once() bool { return j.b.Terms.SamplePPM == 0 && j.has(build.RuleTestsOnce) }

// stakedRate returns the sampling rate, in parts per million, from which the stake is computed.
func (j *judge) stakedRate() int64 {
	if j.once() {
		return ppm
	}
	return int64(j.b.Terms.SamplePPM)
}
