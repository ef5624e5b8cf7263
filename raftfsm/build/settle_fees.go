package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// The auctioneer, the validators and the panel earn fees, which settle.go pays. Long runs and held stake earn supplements
// besides. docs/spec/PROTOCOL.md, 9.1, has the table.

// seatPurposes are the ledger's labels for the fees of each round.
var seatPurposes = [...]string{RoundFirst: "validator", RoundRecheck: "recheck", RoundPanel: "panel"}

// fees lists the build's fees in the order in which slashed stake pays them: first the auctioneer, then the validators by
// round and seat, and last the uploader. A worker that loses stake in this build gets no fee.
func (b *Build) fees(e *Env, losses map[int]escrow.Credits) []due {
	if e.house() || b.toolsDiffer() {
		return nil
	}
	var dues []due
	earner := b.Earner
	if earner == (ID{}) && (b.Verdict == Cancelled && len(b.Bids) > 0 || b.Verdict == NoBids && b.Rules.Has(RuleEmptyAuctionCosts)) {
		earner = b.Auctioneer
	}
	if earner != (ID{}) {
		dues = append(dues, due{to: earner, amount: e.Params.AuctioneerFee, purpose: "auctioneer"})
	}
	loses := map[ID]bool{}
	for i := range b.Attempts {
		if _, loss := losses[i]; loss || b.Attempts[i].LackedBytes {
			loses[b.Attempts[i].Worker] = true
		}
	}
	_, ends := b.judgedWithinLimits()
	kindFee := b.kindFee(e)
	unearned := b.sparedFees(e) // validator fees that nobody earned; the requester pays them to the treasury
	for _, round := range []Round{RoundFirst, RoundRecheck, RoundPanel} {
		for _, a := range b.Round(round) {
			// A worker that reports hitting a limit may not have built at all. It gets no fee if the judged result stayed within the limits.
			worked := a.State == AttemptOpened && !(ends && a.limited()) || a.State == AttemptCommitted
			paidByPrice := round == RoundFirst && a.Seat == 0
			fee := b.seatRuns(round, a.Seat) * b.fee(e, a)
			if b.OnKindPanel(a) {
				fee = min(fee, kindFee)
			}
			switch {
			case paidByPrice, b.causedRecheck(e, a):
			case worked && !loses[a.Worker] && !b.leftUpload(a):
				dues = append(dues, due{to: a.Worker, amount: fee, purpose: seatPurposes[round], round: round, runs: b.seatRuns(round, a.Seat), instead: round == RoundFirst && a.Seat > b.Terms.Validators})
			case b.Rules.Has(RuleRequesterAlwaysPays) && round == RoundFirst && (a.State == AttemptOpened || a.State == AttemptMismatched):
				unearned += fee
			}
		}
		if round == RoundFirst && unearned > 0 {
			dues = append(dues, due{to: e.Treasury, amount: unearned, purpose: seatPurposes[round]})
		}
	}
	if b.Delivers && !b.Rules.Has(RuleUploadIsWork) {
		if a := &b.Attempts[b.Uploader]; a.Stored && !(a.Round == RoundFirst && a.Seat == 0) {
			dues = append(dues, due{to: a.Worker, amount: e.Params.UploadFee, purpose: "upload"})
		}
	}
	return dues
}

// isDisputeFee reports whether the fee d is paid from the stake that guilty workers lose. Since RulesSecured that is so
// only for fees that a dispute has caused: those for repeated runs and for the panel. Under older rules it is so for
// every fee.
func (b *Build) isDisputeFee(d *due) bool {
	return !b.Rules.Has(RuleRequesterAlwaysPays) || d.purpose == "recheck" || d.purpose == "panel"
}

// owedUploadFee returns what the builder owes to another worker that had to upload the result, because the builder had
// it but did not upload it.
//
// Under RuleUploadIsWork only the builder pays this fee. If the requester paid it, a builder could fake a timeout so
// that an accomplice among the validators earns the fee. Under older rules the result is 0, and the upload is one of
// the build's ordinary fees.
func (b *Build) owedUploadFee(e *Env) escrow.Credits {
	a := b.Builder()
	if e.house() || a == nil || !b.leftUpload(a) {
		return 0
	}
	return min(b.Stake, b.fineParams(e, a).UploadFee)
}

// leftUpload reports whether a worker was asked to upload the delivered result and did not, so that the next worker had
// to be asked. A validator or panel member that does this earns no fee. The result is false before RuleUploadIsWork.
func (b *Build) leftUpload(a *Attempt) bool {
	if !b.Rules.Has(RuleUploadIsWork) || !b.Delivers || !a.UploadTried || a.Stored {
		return false
	}
	after := false
	for _, i := range b.holders() {
		if after && b.Attempts[i].UploadTried {
			return true
		}
		after = after || &b.Attempts[i] == a
	}
	return false
}

const (
	// longMillis is the running time that one validator's fee covers. For a longer build, a validator earns another fee for
	// each further period of this length that has begun.
	longMillis = 600_000
	// rentMillis is the period for which a worker is paid for having its stake locked. For each such period, the worker
	// earns a thousandth of the build's value at risk.
	rentMillis = 3_600_000
)

// partyTimes returns the running times that the builder and the validators measured, without that of the worker `except`.
// Each time is capped at the farm time between the run's start and its commitment, so that a wrong clock cannot make a
// build look long.
func (b *Build) partyTimes(except ID) (times []int64) {
	for _, a := range b.parties() {
		if a.State == AttemptOpened && a.Worker != except {
			times = append(times, min(max(0, a.Opening.FinishedWallMillis-a.Opening.StartedWallMillis), a.CommittedAt-a.StartedAt))
		}
	}
	return times
}

// workedMillis returns the median of the running times of the builder and the validators.
func (b *Build) workedMillis() int64 { return median(b.partyTimes(ID{})) }

// sitsUnstaked reports whether a worker validates this build without having stake locked for it.
func (b *Build) sitsUnstaked(worker ID) bool {
	return slices.ContainsFunc(b.Unstaked, func(i uint32) bool { return b.Attempts[i].Worker == worker })
}

// maxSupplement is the largest extra payment for one run, which rewards a long running time and locked stake. The
// limit keeps the sum of a build's extra payments from overflowing.
const maxSupplement = 1 << 50

// supplements returns the extra payments for long runs and for locked stake, in addition to the given fees and the
// price. They are paid from `left`, the rest of the budget. There are none before RuleSupplements, in a private pool,
// or for a challenge.
func (b *Build) supplements(e *Env, fees []due, left escrow.Credits) []due {
	if !b.Rules.Has(RuleSupplements) || e.house() || b.Contest != nil {
		return nil
	}
	took := b.workedMillis()
	longer := escrow.Credits(max(1, (took+longMillis-1)/longMillis) - 1)
	spotRate := b.Prices.SpotRateIn(e.Pool, b.Rules)
	if e.Pool.PaysByTime() { // it pays for time anyway, and nobody's report may enter their own rent
		took, longer, spotRate = b.Terms.Size.Millis, 0, 0
	}
	rent, err := b.Terms.ValueAtRisk.MulDivCeil(took/rentMillis+1, 1_000)
	must(err) // a day of the greatest value at risk is in range
	var all []due
	add := func(worker ID, round Round, more escrow.Credits) {
		if more = min(more, maxSupplement); more > 0 {
			all = append(all, due{to: worker, amount: more, purpose: "supplement", round: round})
		}
	}
	if a := b.Builder(); a != nil && !a.Slashed && b.Delivers && b.Confirms(a) && !b.KeptBack {
		add(a.Worker, RoundFirst, rent)
	}
	for i := range fees {
		f := &fees[i]
		if f.purpose != seatPurposes[f.round] || f.to == e.Treasury {
			continue
		}
		held := rent
		if f.round == RoundRecheck || !b.Rules.Has(RuleSeatsLeaveHalf) && b.sitsUnstaked(f.to) { // a recheck's stake is held for the first round
			held = 0
		}
		timePay := b.Terms.TimePay(spotRate, b.spotMillis(f.to))
		add(f.to, f.round, max(longer*f.amount, f.runs*timePay-f.amount)+held)
	}
	if spotRate > 0 {
		reduceByRound(all, left)
	} else {
		reduceTo(all, left)
	}
	return all
}

// reduceByRound lowers the dues until their sum is at most limit. They must be sorted by round. The dues of a dispute
// get only what the first round leaves, so that a dispute never takes the pay of the runs that the requester ordered.
func reduceByRound(dues []due, limit escrow.Credits) {
	first := slices.IndexFunc(dues, func(d due) bool { return d.round != RoundFirst })
	if first < 0 {
		first = len(dues)
	}
	reduceTo(dues[first:], reduceTo(dues[:first], limit))
}

// reduceTo lowers all dues in the same proportion if their sum is above limit. It returns the part of limit that they leave.
func reduceTo(dues []due, limit escrow.Credits) escrow.Credits {
	var total escrow.Credits
	for _, d := range dues {
		total += d.amount
	}
	if total <= max(0, limit) {
		return limit - total
	}
	for i := range dues {
		var err error
		dues[i].amount, err = dues[i].amount.MulDivFloor(int64(max(0, limit)), int64(total))
		must(err)
	}
	return 0
}
