package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// checkFines checks got, the transfers made before the settlement, which begin at Build.Transfers[first]. These transfers
// are fines for unopened bids and for silence, and payments by builders that defaulted. The transfers of earlier
// auctions cannot be recomputed, because the record lacks the bids of these auctions.
func (j *judge) checkFines(first int, got []build.Transfer) {
	want := j.requiredFines()
	earlier := len(got) - len(want)
	if earlier < 0 {
		j.compare("Build.Transfers", first, want, got)
		return
	}
	for i := range got[:earlier] {
		j.earlierFine(fmt.Sprintf("Build.Transfers[%d]", first+i), &got[i])
	}
	j.checkSilenceFines(first+earlier, got[earlier:])
	var rest []movement
	for _, m := range want {
		if m.purpose != "silence" {
			rest = append(rest, m)
		}
	}
	j.compare("Build.Transfers", first+earlier, rest, got[earlier:earlier+len(rest)])
}

// requiredFines returns the fines and default payments that the rules require for the last auction or draw.
func (j *judge) requiredFines() []movement {
	b := j.b
	var out []movement
	add := func(m movement) {
		if m.amount > 0 {
			out = append(out, m)
		}
	}
	if b.RevealsDone {
		for i := range b.Bids {
			if !b.Bids[i].Revealed && !j.owesForfeit(&b.Bids[i]) {
				add(movement{"forfeit", b.Bids[i].Worker, j.treasury, j.forfeit(), 0})
			}
		}
	}
	for i := range b.Penalties {
		if j.has(build.RuleFinesFollowPay) {
			break
		}
		more := b.Penalties[i].Reference
		if i+1 < len(j.awards) {
			more -= j.awards[i+1].reference
		}
		add(movement{"default", b.Penalties[i].Worker, b.Requester, min(b.Stake, max(0, more)), 0})
	}
	return append(out, j.silenceFines()...)
}

// silenceFines returns the fines of workers that were given a run and did not finish it in time. A private pool has no
// fines. Before version 10 of the farm's rules, an auction's winner gets no such fine, and instead pays the extra cost
// of the worker that replaces it.
func (j *judge) silenceFines() []movement {
	if j.house {
		return nil
	}
	var builders []indexedAttempt
	if j.drawLane() && j.b.AuctionNumber == 0 || j.timed() {
		builders = j.attempts.builders
	} else if j.has(build.RuleFinesFollowPay) {
		for _, w := range j.awards {
			builders = append(builders, w.attempt)
		}
	}
	var out []movement
	for _, a := range slices.Concat(builders, j.attempts.seats, j.attempts.panel, j.attempts.kin) {
		if a.State != build.AttemptSilent || !j.staked(a.index) {
			continue
		}
		if fine := j.lapseFine(a); fine > 0 {
			out = append(out, movement{"silence", a.Worker, j.treasury, fine, a.Round})
		}
	}
	return out
}

// finedFee returns the validator fee from which an attempt's fines are computed.
func (j *judge) finedFee(a indexedAttempt) escrow.Credits {
	if j.has(build.RuleFinesFollowPay) {
		return j.runFee(a)
	}
	return j.t.Params.ValidatorFee
}

// hadByAnother reports whether another worker revealed the same result as attempt a. A wrong result that two workers share gets a lower fine. Before
// build.RuleFinesFollowPay, hadByAnother is always false.
func (j *judge) hadByAnother(a indexedAttempt) bool {
	for i := range j.b.Attempts {
		if o := (indexedAttempt{&j.b.Attempts[i], i}); o.opened() && o.Worker != a.Worker && o.result() == a.result() {
			return j.has(build.RuleFinesFollowPay)
		}
	}
	return false
}

// lapseFine returns the fine for abandoning a run.
func (j *judge) lapseFine(a indexedAttempt) escrow.Credits {
	maximum := min(j.b.Stake, j.maxFee())
	if !j.timed() || !j.has(build.RuleFinesFollowPay) {
		return maximum
	}
	v := j.t.Pool.Rate.ValidatorRate
	rate := v
	if j.rated() && a.Round == build.RoundFirst && a.Seat == 0 {
		rate = j.b.Share
	}
	if j.stopped() {
		a = *j.attempts.winner
	} else if j.openings() == 0 || j.ending.unpaid {
		return 0
	}
	return min(maximum, max(2*j.cost(rate, j.paidTime(a)), j.cost(v, lowerMedian(j.othersTimes(a)))))
}

// forfeit returns the fine for a bid that was not opened, as far as the build's stake covers it. In a pool that pays by time
// the worker owes the rest as a debt, which the record does not show.
func (j *judge) forfeit() escrow.Credits {
	p := &j.t.Params
	if !j.has(build.RuleFinesFollowPay) {
		return j.b.Stake
	}
	lease := max(1, p.LeaseMillis)
	fine, err := j.bidFee.MulDivCeil(max(1, (p.RevealMillis-2_000+lease-1)/lease), 1)
	if err != nil {
		return j.b.Stake
	}
	return min(j.b.Stake, fine)
}

// riskCharge returns a surcharge for the requester. A requester may declare what a forgery would gain (the value at
// risk), which raises the workers' fines and stakes. The surcharge is due if a worker lost more because of that value.
// It is reduced by `bill`, the amount that the requester pays anyway.
func (j *judge) riskCharge(w indexedAttempt, losses map[int]escrow.Credits, bill escrow.Credits) escrow.Credits {
	var lost escrow.Credits
	if !w.limited() {
		lost = losses[w.index]
	}
	for i := range j.b.Attempts {
		if j.ending.slashed[i] {
			lost = j.b.Stake
		}
	}
	if !j.has(build.RuleFinesFollowPay) || lost == 0 {
		return 0
	}
	_, added := j.deterrent(w)
	return max(0, min(lost, added)/8-bill)
}

// checkSilenceFines checks the fines of the workers that stopped responding. These fines must be the last transfers in
// the list `got`, in any order. got[0] is Build.Transfers[first].
func (j *judge) checkSilenceFines(first int, got []build.Transfer) {
	want := j.silenceFines()
	from := len(got) - len(want)
	for i := from; i < len(got); i++ {
		at := j.closestFine(want, &got[i])
		j.checkTransfer(fmt.Sprintf("Build.Transfers[%d]", first+i), want[at], &got[i])
		want = slices.Delete(want, at, at+1)
	}
}

// closestFine returns the index of the fine in want that best matches transfer t, or 0 if none matches. It prefers a fine with an equal amount,
// because a worker that was silent twice in the first round has two fines with the same id.
func (j *judge) closestFine(want []movement, t *build.Transfer) int {
	same := func(m movement) bool { return m.from == t.From && j.transferID(m) == t.ID }
	if at := slices.IndexFunc(want, func(m movement) bool { return same(m) && m.amount == t.Amount }); at >= 0 {
		return at
	}
	return max(0, slices.IndexFunc(want, same))
}

// earlierFine checks the purpose, recipient and id of a transfer from an earlier auction, and the upper bound of its amount.
func (j *judge) earlierFine(field string, t *build.Transfer) {
	if j.b.AuctionNumber == 0 || j.rated() {
		j.deviate(field, "no such transfer, because there was no earlier auction", fmt.Sprintf("%s of %v from %s to %s", t.Purpose, t.Amount, show(t.From)[:16], show(t.To)[:16]))
		return
	}
	m := movement{purpose: t.Purpose, from: t.From, to: j.treasury, amount: t.Amount}
	switch t.Purpose {
	case "forfeit":
	case "default":
		m.to = j.b.Requester
		if j.has(build.RuleFinesFollowPay) {
			j.deviate(field+".Purpose", "the purpose \"forfeit\" or \"silence\" (under this build's rules, a builder that defaults is fined like a silent worker)", show(t.Purpose))
		}
	case "silence":
		m.amount = min(t.Amount, j.maxFee())
		if j.timed() {
			j.deviate(field+".Purpose", "the purpose \"forfeit\" (a pool that pays by time fines silent workers at the settlement)", show(t.Purpose))
		}
	default:
		j.deviate(field+".Purpose", "the purpose \"forfeit\", \"default\" or \"silence\"", show(t.Purpose))
		return
	}
	if t.Amount > escrow.MaxCredits {
		m.amount = escrow.MaxCredits
	}
	j.checkTransfer(field, m, t)
}
