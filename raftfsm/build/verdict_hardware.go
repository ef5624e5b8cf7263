package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/escrow"
)

// This file asks machines of an odd result's own kind before its author loses stake, since
// RulesOperated. They never change which result is judged right. docs/spec/PROTOCOL.md, 8.3, has the odds.

// fullPanel returns the largest size of the first panel: 2k+1 for a build with k validators.
func (b *Build) fullPanel() int { return 2*int(b.seats()) + 1 }

// OnKindPanel reports whether an attempt belongs to a kind's panel. That is an extra panel of machines of one kind,
// which checks whether a differing result is right for that kind. Its seats are numbered after those of a full first
// panel.
func (b *Build) OnKindPanel(a *Attempt) bool {
	return a.Round == RoundPanel && int(a.Seat) > b.fullPanel()
}

// firstPanel returns the attempts of the panel that judges the dispute, without the extra panels for machine kinds.
func (b *Build) firstPanel() []*Attempt { return slices.DeleteFunc(b.Round(RoundPanel), b.OnKindPanel) }

// kindSeats returns how many workers were added to the build to check whether a differing result is right for their
// kind of hardware.
func (b *Build) kindSeats() int { return len(b.Round(RoundPanel)) - len(b.firstPanel()) }

// oddResult is a result that differs from the one that won a dispute. It may still be right for one kind of hardware,
// so oddResult counts the votes for and against it among machines of that kind.
type oddResult struct {
	kind          string
	result        ID
	with, against int // domains
}

// oddResults returns the results that differ from the judged one, for each machine kind, in the order of their first
// attempts. Every run counts as a vote, except rechecks and runs that hit a limit.
func (b *Build) oddResults(judged ID) (out []oddResult) {
	votes, places := map[string]int{}, map[oddResult]int{}
	for i := range b.Attempts {
		a := &b.Attempts[i]
		kind := b.KindOf(a)
		if kind == "" || a.Round == RoundRecheck || a.State != AttemptOpened || a.limited() {
			continue
		}
		votes[kind]++
		if odd := (oddResult{kind: kind, result: a.Result()}); odd.result != judged {
			if _, known := places[odd]; !known {
				places[odd], out = len(out), append(out, odd)
			}
			out[places[odd]].with++
		}
	}
	for i := range out {
		out[i].against = votes[out[i].kind] - out[i].with
	}
	return out
}

// votesMissing returns how many more runs are needed, at least, to decide whether the differing result o is right for
// its kind of hardware. It returns 0 once that is decided.
//
// The result is confirmed when its votes outnumber the parties that are assumed to collude. It is refuted when the
// votes against it do. It is also refuted when there are b.fullPanel() votes against it for each vote in favour. That
// rule keeps one forger from making a large farm build hundreds of times.
func (b *Build) votesMissing(o oddResult) int {
	enough := int(b.Kinds.Colluders) + 1
	return max(0, min(enough-o.with, enough-o.against, b.fullPanel()*o.with-o.against))
}

// tieVotes returns how many more runs are needed to break a tie between the result o and the result that the panel has
// chosen. It returns 1 if o is confirmed for its kind of hardware and both results have equally many votes. Otherwise
// it returns 0. In such a tie each result would contradict the other, so neither could be delivered.
func (b *Build) tieVotes(o oddResult, judged ID) int {
	if b.Rules.Has(RuleNeverContradicted) && b.kindConfirms(o) && o.with == len(slices.DeleteFunc(b.votes(), func(a *Attempt) bool { return a.Result() != judged })) {
		return 1
	}
	return 0
}

// kindConfirms reports whether the differing result o counts as right for its kind of hardware. It does if the
// independent parties that got it on such hardware outnumber the parties that are assumed to collude.
func (b *Build) kindConfirms(o oddResult) bool { return o.with > int(b.Kinds.Colluders) }

// confirmedOdd returns the results that lost a dispute, but count as right for one kind of hardware. The argument
// `judged` is the result that won. A losing result counts if more parties got it on that hardware than are assumed to
// collude.
func (b *Build) confirmedOdd(judged ID) []oddResult {
	if len(b.Kinds.Of) == 0 || b.Contest != nil || b.isLimitResult(judged) {
		return nil
	}
	return slices.DeleteFunc(b.oddResults(judged), func(o oddResult) bool { return !b.kindConfirms(o) })
}

// hasResultIn reports whether the attempt has revealed one of the listed results.
func (a *Attempt) hasResultIn(list []oddResult) bool {
	return a.State == AttemptOpened && slices.ContainsFunc(list, func(o oddResult) bool { return o.result == a.Result() })
}

// askKinds has more machines run the build, to find out whether a result that lost the dispute is right for its kind of
// hardware. The argument `judged` is the result that won. askKinds takes the first undecided result for which unused
// machines of the same kind are left. It returns false if it has asked nobody.
func (b *Build) askKinds(e *Env, judged ID) bool {
	if b.isLimitResult(judged) {
		return false
	}
	for _, o := range b.oddResults(judged) {
		if n := max(b.votesMissing(o), b.tieVotes(o, judged)); n > 0 && b.seatKind(e, o.kind, n) {
			return true
		}
	}
	return false
}

// seatKind adds up to n workers with the given kind of hardware to the panel that judges a dispute. It reports whether
// it added any.
//
// It visits the independent parties in the drawn order, with the builder's party last. It skips a party that has
// already run this build on that kind of hardware. From each other party it takes the first worker of that kind that
// can serve.
func (b *Build) seatKind(e *Env, kind string, n int) bool {
	workers := map[string][]Candidate{}
	for _, c := range b.peers() {
		if b.KindOf(&Attempt{Domain: c.Domain, Worker: c.Worker}) == kind {
			workers[c.Domain] = append(workers[c.Domain], c)
		}
	}
	for i := range b.Attempts {
		if a := &b.Attempts[i]; b.KindOf(a) == kind {
			delete(workers, a.Domain)
		}
	}
	first, seated := b.fullPanel()+b.kindSeats()+1, 0
	for _, name := range append(slices.Clone(b.Names), Candidate{Domain: b.Builder().Domain}) {
		for _, c := range workers[name.Domain] {
			if seated < n && b.trySeat(e, RoundPanel, uint32(first+seated), c) {
				seated++
				break
			}
		}
	}
	return seated > 0
}

// deliverByKind ends a build whose result depends on the kind of hardware. The argument `judged` is the result that the
// panel chose. The argument `confirmed` lists other results that enough machines of one kind share. If the builder's
// result is among those and the builder is not slashed, that result is delivered. Otherwise the panel's result is.
func (b *Build) deliverByKind(e *Env, judged ID, confirmed []oddResult) {
	result := judged
	if a := b.Builder(); a.hasResultIn(confirmed) && !a.Slashed {
		result = a.Result()
	}
	b.deliver(e, EnvironmentDependent, result, b.flakyReason(fmt.Sprintf(
		"the result depends on the kind of machine: %d %ss of kind %s have one result, and the panel has another", confirmed[0].with, e.Pool.Domain, confirmed[0].kind)))
}

// kindFee returns the highest fee for a worker on an extra panel. Such a panel consists of machines with one kind of
// hardware, and checks whether a differing result is right for that hardware.
//
// The fee is normally that of any panel member. It is lower if the build's budget would not cover it, after the
// builder's price and all other possible fees are set aside. The budget of a spot pool that pays by time sets nothing
// aside for a dispute, so all runs of a dispute share what is left there (see reduceByRound).
func (b *Build) kindFee(e *Env) escrow.Credits {
	seats := escrow.Credits(b.kindSeats())
	if seats == 0 {
		return 0
	}
	full := b.seatRuns(RoundPanel, 1) * e.mostFee(&b.Terms)
	if e.Pool.timedAuctions() {
		return full
	}
	price := max(0, b.earned(e, b.Builder()), b.bidPrice(e))
	spare := b.Terms.Budget - price - e.Params.AuctioneerFee - escrow.Credits(b.Terms.maxValidatorFees())*e.mostFee(&b.Terms)
	return min(full, max(0, spare)/seats)
}

// kindCosts returns a surcharge on the fine for a's wrong result, if the admin has assigned a kind of hardware to a's
// worker.
//
// Such a result may be right for that hardware, so further machines of the same kind are paid to run the build. The
// surcharge equals the fees of as many of these runs as the result can have caused. So if accomplices of the worker get
// these runs, they earn only what the worker has paid.
func (b *Build) kindCosts(e *Env, a *Attempt) escrow.Credits {
	return escrow.Credits(min(b.kindSeats(), b.fullPanel())) * min(b.kindFee(e), b.seatRuns(RoundPanel, 1)*b.fineParams(e, a).ValidatorFee)
}

// uncontradicted reports whether a's differing result must go unfined, because it may be right for the worker's kind of
// hardware. That is so if no panel member with the same kind got the winning result, `decided`.
//
// It applies only to a challenge, in which a new panel checks an old result. An ordinary build would ask more machines
// of that kind, but a challenge has no money for them.
func (b *Build) uncontradicted(a *Attempt, decided ID) bool {
	kind := b.KindOf(a)
	return b.Contest != nil && kind != "" && !slices.ContainsFunc(b.Round(RoundPanel), func(o *Attempt) bool {
		return o.State == AttemptOpened && o.Result() == decided && b.KindOf(o) == kind
	})
}
