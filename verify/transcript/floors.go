package transcript

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file has the least stake and the lottery's price, PROTOCOL 7.1 and 10.5. It is implemented from that text, without calling the state machine.

// leastStake returns (k + 1)·f + (2k + 1)·F.
func (j *judge) leastStake(k int) escrow.Credits {
	if !j.priced(build.RuleLeastStake) {
		return 0
	}
	return escrow.Credits(k+1)*j.t.Params.ValidatorFee + escrow.Credits(2*k+1)*j.panelFee(j.t.Params.ValidatorFee)
}

// lotteryPrice returns min(f, u) in a lottery, and 0 in other lanes.
func (j *judge) lotteryPrice() escrow.Credits {
	if !j.priced(build.RuleLotteryPaysBuilder) || j.t.Pool.Lane != build.LaneLottery {
		return 0
	}
	return min(j.t.Params.ValidatorFee, j.t.Params.UploadFee)
}

// bidPrice returns the builder's bid, or the price that stands for it in a lottery.
func (j *judge) bidPrice() escrow.Credits { return j.metered(j.b.Price) + j.lotteryPrice() }

// sampledAnyway reports whether validators are drawn whatever the sampling says, because the
// builder's run hit a limit, or because it did not deliver (8.2).
func (j *judge) sampledAnyway() bool {
	w := j.attempts.winner
	return j.priced(build.RuleLimitAlwaysValidated) && j.b.Terms.SamplePPM < ppm && !j.once() && w.opened() && (w.limited() || j.b.KeptBack)
}

// once reports whether the terms ask for no rebuild at all (7.10).
func (j *judge) once() bool { return j.b.Terms.SamplePPM == 0 && j.has(build.RuleTestsOnce) }

// stakedRate returns the sampling rate from which the stake is computed.
func (j *judge) stakedRate() int64 {
	if j.once() {
		return ppm
	}
	return int64(j.b.Terms.SamplePPM)
}
