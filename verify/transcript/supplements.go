package transcript

import (
	"cmp"
	"math/big"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file checks who pays for a build since build.RulesSecured (PROTOCOL 9.1).

// slashPays reports whether slashes and fines may pay a fee. Since rules version 6, the requester always pays the auctioneer
// and the validators.
func (j *judge) slashPays(purpose string) bool {
	return !j.has(build.RuleRequesterAlwaysPays) || disputed(purpose)
}

// disputed reports whether a fee is owed only because results differed.
func disputed(purpose string) bool { return purpose == "recheck" || purpose == "panel" }

// leftUpload reports whether a worker was asked to upload the delivered result but did not, so that a later worker was
// asked. A validator or panel member then earns no fee.
func (j *judge) leftUpload(a indexedAttempt) bool {
	if !j.has(build.RuleUploadIsWork) || !j.ending.delivers || !a.UploadTried || a.Stored {
		return false
	}
	holders := j.holders()
	here := slices.IndexFunc(holders, func(h indexedAttempt) bool { return h.index == a.index })
	return here >= 0 && slices.ContainsFunc(holders[here+1:], func(h indexedAttempt) bool { return h.UploadTried })
}

// forfeited returns the fee of a validator that ran the build but is not paid. The requester pays that fee to the treasury instead.
func (j *judge) forfeited(a indexedAttempt) escrow.Credits {
	if j.has(build.RuleRequesterAlwaysPays) && (a.opened() || a.State == build.AttemptMismatched) {
		return j.fee(a)
	}
	return 0
}

// fineOf returns the minimum fine for a result that differs from the judged one.
func (j *judge) fineOf(a indexedAttempt) escrow.Credits {
	times := int64(3)
	if j.has(build.RuleFineGrowsWithValidators) {
		k := int64(min(j.b.Terms.Validators, build.MaxSeats))
		times = max(times, (3*k+2)/2)
	}
	return escrow.Credits(times) * j.finedFee(a)
}

// unearned returns the price that the requester pays to the treasury when a result is delivered but the builder earns
// nothing.
func (j *judge) unearned(price escrow.Credits) escrow.Credits {
	w := j.attempts.winner
	if !j.has(build.RuleRequesterAlwaysPays) || j.house || w == nil || price != 0 || !j.ending.delivers {
		return 0
	}
	if v := j.ending.verdict; v == build.NonDeterministic || v == build.EnvironmentDependent {
		return j.bidPrice()
	}
	return max(0, j.earned(*w))
}

// uploadPenalty returns the fee that the builder pays if it was asked to upload its result, and another worker had to do it.
func (j *judge) uploadPenalty() escrow.Credits {
	w, b := j.attempts.winner, j.b
	if j.house || w == nil || !j.leftUpload(*w) || int64(b.Uploader) >= int64(len(b.Attempts)) {
		return 0
	}
	if j.timed() {
		return min(b.Stake, j.finedFee(*w))
	}
	return min(b.Stake, j.t.Params.UploadFee)
}

// term is the run time, in milliseconds, that one fee pays for. A longer run earns one fee for each started term.
const term = 600_000

// supplements returns the extra pay for long runs and for locked stake. It goes to the builder, and to the workers of
// the runs in `earners`, which are the runs that earn a fee. The total is at most the argument `left`, which is the
// unspent budget.
func (j *judge) supplements(earners []indexedAttempt, left escrow.Credits) []movement {
	w := j.attempts.winner
	if !j.has(build.RuleSupplements) || j.house || w == nil {
		return nil
	}
	took := j.worked()
	again := big.NewInt((took+term-1)/term - 1)
	if again.Sign() < 0 || j.timed() {
		again.SetInt64(0)
	}
	if j.timed() {
		took = j.b.Terms.Size.Millis
	}
	held := big.NewInt(int64(j.b.Terms.ValueAtRisk))
	held.Mul(held, big.NewInt(took/3_600_000+1)).Add(held, big.NewInt(999)).Div(held, big.NewInt(1000))
	var first, later []supplement // a spot pool pays the later rounds from what the first one leaves
	add := func(a indexedAttempt, amount *big.Int) {
		if amount.Cmp(maxSupplement) > 0 {
			amount = maxSupplement
		}
		if j.paysSpotRate() && a.Round != build.RoundFirst {
			later = append(later, supplement{a, amount})
		} else {
			first = append(first, supplement{a, amount})
		}
	}
	if w.opened() && j.ending.delivers && !j.ending.slashed[w.index] && w.result() == j.ending.result && !j.b.KeptBack && !w.LackedBytes {
		add(*w, held)
	}
	for _, a := range earners {
		amount := new(big.Int).Mul(again, big.NewInt(int64(j.fee(a))))
		if byTime := j.timeSupplement(a); byTime.Cmp(amount) > 0 {
			amount = byTime
		}
		if a.Round != build.RoundRecheck && (j.staked(a.index) || j.priced(build.RuleSeatsLeaveHalf)) {
			amount.Add(amount, held)
		}
		add(a, amount)
	}
	out, left := j.shareOut(first, left)
	more, _ := j.shareOut(later, left)
	return append(out, more...)
}

// supplement is the extra pay that a run has earned, before the budget limits it.
type supplement struct {
	to     indexedAttempt
	amount *big.Int
}

// maxSupplement is the largest supplement for one run.
var maxSupplement = big.NewInt(1 << 50)

// shareOut pays the supplements from the amount `left`. If that is too little, it lowers them all in the same proportion, and
// nothing remains.
func (j *judge) shareOut(dues []supplement, left escrow.Credits) (out []movement, remains escrow.Credits) {
	sum, rest := new(big.Int), big.NewInt(int64(max(0, left)))
	for _, d := range dues {
		sum.Add(sum, d.amount)
	}
	short := sum.Cmp(rest) > 0
	for _, d := range dues {
		if short {
			d.amount = new(big.Int).Mul(d.amount, rest)
			d.amount.Div(d.amount, sum)
		}
		out = append(out, movement{"supplement", j.escrow, d.to.Worker, escrow.Credits(d.amount.Int64()), d.to.Round})
	}
	if short {
		return out, 0
	}
	return out, escrow.Credits(rest.Int64() - sum.Int64())
}

// paysSpotRate reports whether the build's validators earn a rate for their time beside the flat fee.
func (j *judge) paysSpotRate() bool {
	return j.t.Pool.Lane == build.LaneSpot && j.has(build.RuleSpotRate) && !j.timed()
}

// timeSupplement returns by how much a spot pool's pay for a run's time exceeds the run's fee. It may be below 0. The time is
// the median of the declared one and those of the other parties.
func (j *judge) timeSupplement(a indexedAttempt) *big.Int {
	if !j.paysSpotRate() {
		return new(big.Int)
	}
	t := &j.b.Terms
	declared := cmp.Or(t.Size.Millis, 60_000)
	times := []int64{declared}
	for _, o := range j.firstParties() {
		if o.opened() && o.Worker != a.Worker {
			times = append(times, min(max(0, o.Opening.FinishedWallMillis-o.Opening.StartedWallMillis), o.CommittedAt-o.StartedAt))
		}
	}
	millis := min(lowerMedian(times), t.TimeoutMillis, 4*declared)
	pay := big.NewInt(int64(cmp.Or(j.b.Prices.SpotRate, defaultSpotRate)))
	pay.Mul(pay, big.NewInt(int64(max(1000, t.Size.CPUMillis)))).Mul(pay, big.NewInt(millis))
	pay.Add(pay, big.NewInt(999_999)).Div(pay, big.NewInt(1_000_000))
	if pay.Cmp(maxSupplement) > 0 {
		pay.Set(maxSupplement)
	}
	if t.Vary != 0 && a.Round != build.RoundRecheck {
		pay.Lsh(pay, 1)
	}
	return pay.Sub(pay, big.NewInt(int64(j.fee(a))))
}

// worked returns the median of the run times that the builder and the validators measured. Each time is capped at the farm
// time between the attempt's start and its commitment.
func (j *judge) worked() int64 {
	took, _ := j.medianOf(func(a indexedAttempt) int64 { return a.CommittedAt - a.StartedAt })
	return took
}

// median returns the median of the run times that the builder and the validators measured. Each time is capped at the
// timeout. Since rules version 9, it is also capped at the farm time between the attempt's start and its commitment.
func (j *judge) median() (took int64, measured bool) {
	return j.medianOf(func(a indexedAttempt) int64 {
		if j.has(build.RuleMeteredByFarmTime) {
			return min(a.CommittedAt-a.StartedAt, j.b.Terms.TimeoutMillis)
		}
		return j.b.Terms.TimeoutMillis
	})
}

func (j *judge) medianOf(maximum func(indexedAttempt) int64) (took int64, measured bool) {
	var times []int64
	for _, a := range j.firstParties() {
		if a.opened() {
			took := a.Opening.FinishedWallMillis - a.Opening.StartedWallMillis
			times = append(times, min(max(0, took), maximum(a)))
		}
	}
	return lowerMedian(times), len(times) > 0
}
