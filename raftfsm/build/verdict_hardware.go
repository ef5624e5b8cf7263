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

// kindSeats returns how many workers were assigned to the extra panels for machine kinds.
func (b *Build) kindSeats() int { return len(b.Round(RoundPanel)) - len(b.firstPanel()) }

// oddResult is a result that differs from the judged one, with the votes for and against it among the machines of one
// kind.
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

// votesMissing returns the smallest number of further votes that could decide whether a differing result is right for
// its machine kind, or 0 if that is decided. The result is confirmed or refuted by more parties than can collude. It is
// also refuted by a full panel's worth of votes against each vote in favour, so that one forger cannot make a large
// farm build hundreds of times.
func (b *Build) votesMissing(o oddResult) int {
	enough := int(b.Kinds.Colluders) + 1
	return max(0, min(enough-o.with, enough-o.against, b.fullPanel()*o.with-o.against))
}

// tieVotes returns 1 if a result that its machine kind has confirmed has as many votes as the judged result, and
// otherwise 0. One more vote is then needed, because each result would contradict the other and neither could be
// delivered.
func (b *Build) tieVotes(o oddResult, judged ID) int {
	if b.Rules.Has(RuleNeverContradicted) && b.kindConfirms(o) && o.with == len(slices.DeleteFunc(b.votes(), func(a *Attempt) bool { return a.Result() != judged })) {
		return 1
	}
	return 0
}

// kindConfirms reports whether more parties of one machine kind have the differing result o than can collude.
func (b *Build) kindConfirms(o oddResult) bool { return o.with > int(b.Kinds.Colluders) }

// confirmedOdd returns the results that differ from the judged one, but are confirmed by enough machines of the same
// kind.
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

// askKinds asks more machines of one kind to build, to decide whether a differing result is right for that kind. It
// picks the first undecided result whose kind has machines left. It returns false if it has asked nobody.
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

// seatKind adds up to n workers of the given machine kind to the panel, from parties that have had no machine of that
// kind in this build. It takes the parties in the drawn order, with the builder's party last. From each party it takes
// the first such worker that is able to serve. It reports whether it added any.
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

// deliverByKind ends a build whose result depends on the kind of machine. It delivers the builder's result if the
// builder's machine kind or the panel has confirmed it, and otherwise the judged result.
func (b *Build) deliverByKind(e *Env, judged ID, confirmed []oddResult) {
	result := judged
	if a := b.Builder(); a.hasResultIn(confirmed) && !a.Slashed {
		result = a.Result()
	}
	b.deliver(e, EnvironmentDependent, result, b.flakyReason(fmt.Sprintf(
		"the result depends on the kind of machine: %d %ss of kind %s have one result, and the panel has another", confirmed[0].with, e.Pool.Domain, confirmed[0].kind)))
}

// kindFee returns the most that a member of a machine kind's extra panel earns. That is a panel member's fee, or less
// if the budget would not cover it besides the price and all other fees that the build can owe.
func (b *Build) kindFee(e *Env) escrow.Credits {
	seats := escrow.Credits(b.kindSeats())
	if seats == 0 {
		return 0
	}
	price := max(0, b.earned(e, b.Builder()), b.bidPrice(e))
	spare := b.Terms.Budget - price - e.Params.AuctioneerFee - escrow.Credits(b.Terms.maxValidatorFees())*e.mostFee(&b.Terms)
	return min(b.seatRuns(RoundPanel, 1)*e.mostFee(&b.Terms), max(0, spare)/seats)
}

// kindCosts returns the amount that is added to the fine of a worker that has a machine kind. It is the fees of as many
// extra panel seats as the worker's result can have caused. So accomplices on these seats earn nothing that their
// coalition has not paid.
func (b *Build) kindCosts(e *Env, a *Attempt) escrow.Credits {
	return escrow.Credits(min(b.kindSeats(), b.fullPanel())) * min(b.kindFee(e), b.seatRuns(RoundPanel, 1)*b.fineParams(e, a).ValidatorFee)
}

// uncontradicted reports whether a is a member of a challenge's panel, and no machine of its kind has the decided
// result. Its result may then be right for its kind. A challenge has no money for an extra panel to check that, so the
// worker is not fined.
func (b *Build) uncontradicted(a *Attempt, decided ID) bool {
	kind := b.KindOf(a)
	return b.Contest != nil && kind != "" && !slices.ContainsFunc(b.Round(RoundPanel), func(o *Attempt) bool {
		return o.State == AttemptOpened && o.Result() == decided && b.KindOf(o) == kind
	})
}
