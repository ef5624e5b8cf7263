package transcript

import (
	"fmt"
	"math/big"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file checks the price ceiling and the fee adjustments of build.RulesGuarded, as PROTOCOL describes them.

// owesForfeit reports whether a bid was not opened, and its worker had too little free stake to pay the fine.
func (j *judge) owesForfeit(bid *build.Bid) bool {
	return j.priced(build.RuleBidHoldsNothing) && j.b.RevealsDone && !bid.Revealed && bid.Skipped && j.b.Stake > 0
}

// ceiling checks the price ceiling, which caps bids when few workers are free. An auction may have one only if it opened
// soon enough after the submission. The winner's bid must not exceed it.
func (j *judge) ceiling() {
	b := j.b
	_, auctioned := j.proofs[build.PurposeAuctioneer]
	patience := min((b.Terms.DeadlineMillis-b.SubmittedAt)/2, term)
	switch {
	case b.Ceiling == 0:
	case !j.priced(build.RuleCeiling) || !auctioned || b.OpenedAt-b.SubmittedAt >= patience:
		expect(j, "Build.Ceiling", 0, b.Ceiling)
	case j.between("Build.Ceiling", int64(b.Ceiling), max(1, 2*int64(j.t.Params.ValidatorFee)), int64(b.Terms.Reserve)-1):
		if j.attempts.winner != nil && b.Price > b.Ceiling {
			j.deviate("Build.Price", fmt.Sprintf("at most the ceiling of %v", b.Ceiling), show(b.Price))
		}
		j.notChecked("that few workers were free, and that the price ceiling of %v is twice the pool's recent median price (or twice the validator fee, if that is higher)", b.Ceiling)
	}
}

// keptBack checks Build.KeptBack, which says that the builder did not deliver. Only a build that the sampling skipped may
// have it set.
func (j *judge) keptBack() {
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

// validatorsFees returns the fees of all k validators. In a rate pool, it uses the builder's run time.
func (j *judge) validatorsFees() escrow.Credits {
	fee := j.runFee(*j.attempts.winner)
	if j.b.Terms.Vary != 0 {
		fee *= 2
	}
	return escrow.Credits(min(j.b.Terms.Validators, build.MaxSeats)) * fee
}

// guardedPrice caps a builder's price at the ceiling. If validators were drawn because the builder did not deliver, it
// subtracts their fees.
func (j *judge) guardedPrice(price escrow.Credits) escrow.Credits {
	if j.b.Ceiling > 0 {
		price = min(price, j.b.Ceiling)
	}
	if j.b.KeptBack && j.ending.delivers {
		price -= j.validatorsFees()
	}
	return price
}

// sparedFees returns the validators' fees times the sampling rate, rounded down. A build owes this amount if it was
// cancelled after its award.
func (j *judge) sparedFees() escrow.Credits {
	if !j.priced(build.RuleCancelPaysValidators) || !j.stopped() {
		return 0
	}
	fees := big.NewInt(int64(j.validatorsFees()))
	fees.Mul(fees, big.NewInt(int64(min(j.b.Terms.SamplePPM, ppm)))).Div(fees, big.NewInt(ppm))
	return escrow.Credits(fees.Int64())
}

// shareDispute splits the fees for the rechecks and a full panel equally among the fined workers, and raises lower fines to
// that share. Workers without a locked stake are counted too, and owe their share as a debt.
func (j *judge) shareDispute(losses map[int]escrow.Credits) {
	if !j.priced(build.RuleFinesPayDispute) || j.b.Contest != nil {
		return
	}
	k, n := escrow.Credits(min(j.b.Terms.Validators, build.MaxSeats)), escrow.Credits(len(losses))
	for i := range losses {
		if a := (at{&j.b.Attempts[i], i}); j.staked(i) && !j.hadByAnother(a) {
			all := (k+1)*j.finedFee(a) + (2*k+1)*j.panelFee(j.finedFee(a))
			losses[i] = max(losses[i], min(j.b.Stake, (all+n-1)/n))
		}
	}
}
