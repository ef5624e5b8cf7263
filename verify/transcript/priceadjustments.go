package transcript

import (
	"fmt"
	"math"
	"math/big"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file checks the price ceiling and the fee adjustments of build.RulesGuarded, as PROTOCOL describes them.

// owesForfeit reports whether a bid was not opened, and its worker had too little free stake to pay the fine.
func (j *judge) owesForfeit(bid *build.Bid) bool {
	return j.priced(build.RuleBidHoldsNothing) && j.b.RevealsDone && !bid.Revealed && bid.Skipped && j.b.Stake > 0
}

// checkCeiling checks Build.Ceiling, the cap on bids that applies when few workers are free. Only an auction that opened soon after the submission may
// have a ceiling. The winning bid must not exceed it.
func (j *judge) checkCeiling() {
	b := j.b
	_, auctioned := j.proofs[build.PurposeAuctioneer]
	timeout := min((b.Terms.DeadlineMillis-b.SubmittedAt)/2, term)
	rateLimits := j.timedSpot() && len(b.Terms.Value.Steps) == 1 // nothing is paid for speed, so no price passes the validators' rate
	switch {
	case b.Ceiling == 0:
	case !j.priced(build.RuleCeiling) || !auctioned || rateLimits || b.OpenedAt-b.SubmittedAt >= timeout:
		expect(j, "Build.Ceiling", 0, b.Ceiling)
	case j.between("Build.Ceiling", int64(b.Ceiling), max(1, 2*int64(j.t.Params.ValidatorFee), j.sizedCeiling()), int64(b.Terms.Reserve)-1):
		if j.attempts.winner != nil && b.Price > b.Ceiling {
			j.deviate("Build.Price", fmt.Sprintf("at most the ceiling of %v", b.Ceiling), show(b.Price))
		}
		j.notChecked("that few workers were free, and that the price ceiling of %v is twice the pool's recent median price (or the lowest allowed ceiling, if that is higher)", b.Ceiling)
	}
}

// sizedCeiling returns the least ceiling that the build's declared size allows (PROTOCOL 7.4).
func (j *judge) sizedCeiling() int64 {
	if !j.has(build.RuleSizedCeiling) {
		return 0
	}
	rate, size := int64(20_000), j.b.Terms.Size
	if j.b.Prices.ValidatorRate > 0 {
		rate = int64(j.b.Prices.ValidatorRate)
	}
	least := big.NewInt(rate)
	least.Mul(least, big.NewInt(size.Millis)).Mul(least, big.NewInt(max(1_000, int64(size.CPUMillis))))
	least.Add(least, big.NewInt(999_999)).Div(least, big.NewInt(1_000_000))
	if !least.IsInt64() {
		return math.MaxInt64
	}
	return least.Int64()
}

// checkKeptBack checks Build.KeptBack, which says that the builder did not deliver. It may be set only if the sampling draw skipped the build.
func (j *judge) checkKeptBack() {
	w := j.attempts.winner
	if !j.b.KeptBack {
		return
	}
	if !j.priced(build.RuleKeptBackValidated) || j.b.Terms.SamplePPM >= ppm || j.once() || w == nil || !w.opened() || w.limited() {
		expect(j, "Build.KeptBack", false, j.b.KeptBack)
		return
	}
	if seed, made := j.seed(build.PurposeSample); made && j.t.Pool.Lane != build.LaneBatch && sampled(seed, j.b.Terms.SamplePPM) {
		expect(j, "Build.KeptBack", false, j.b.KeptBack)
	}
	j.notChecked("that the builder missed its upload deadline, which caused validators to be drawn")
}

// validatorsFees returns the total fee of the validators that the requester ordered. In a pool that charges by the
// core-second, each fee is computed for the same run time as the builder's pay.
func (j *judge) validatorsFees() escrow.Credits {
	return escrow.Credits(j.validatorRuns()) * j.runFee(*j.attempts.winner)
}

// capped returns price, but at most Build.Ceiling, the limit that applies while few workers are free.
func (j *judge) capped(price escrow.Credits) escrow.Credits {
	if j.b.Ceiling > 0 {
		return min(price, j.b.Ceiling)
	}
	return price
}

// keptBackFees returns the fees of validators that were drawn only because the builder did not deliver.
func (j *judge) keptBackFees() escrow.Credits {
	if j.b.KeptBack && j.ending.delivers {
		return j.validatorsFees()
	}
	return 0
}

// sparedFees returns the charge for cancelling a build that already had a builder. The requester owes the fees of the
// validators that never ran, multiplied by the chance that the build would have been validated. The amount is rounded
// down.
func (j *judge) sparedFees() escrow.Credits {
	if !j.priced(build.RuleCancelPaysValidators) || !j.stopped() {
		return 0
	}
	fees := big.NewInt(int64(j.validatorsFees()))
	fees.Mul(fees, big.NewInt(int64(min(j.b.Terms.SamplePPM, ppm)))).Div(fees, big.NewInt(ppm))
	return escrow.Credits(fees.Int64())
}

// shareDispute makes the fined workers pay for a dispute. The cost is the fees for the repeated runs and for a full
// panel of extra validators. Each worker in losses has an equal share. A smaller fine is raised to that share, but not
// above the stake.
//
// A fine is not raised if another worker had the same result. A worker without locked stake has a share too, and owes
// it as a debt.
func (j *judge) shareDispute(losses map[int]escrow.Credits) {
	if !j.priced(build.RuleFinesPayDispute) || j.b.Contest != nil {
		return
	}
	k, n := escrow.Credits(min(j.b.Terms.Validators, build.MaxSeats)), escrow.Credits(len(losses))
	for i := range losses {
		if a := (indexedAttempt{&j.b.Attempts[i], i}); j.staked(i) && !j.hadByAnother(a) {
			all := (k+1)*j.finedFee(a) + (2*k+1)*j.panelFee(j.finedFee(a))
			losses[i] = max(losses[i], min(j.b.Stake, (all+n-1)/n))
		}
	}
}
