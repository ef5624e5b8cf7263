package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/escrow"
)

// This file asks machines of an odd result's own kind before its author loses stake, since
// RulesOperated. They never change which result is judged right. docs/spec/PROTOCOL.md, 8.3, has the odds.

// fullPanel is the largest size of the first panel, 2k+1.
func (b *Build) fullPanel() int { return 2*int(b.seats()) + 1 }

// OnKindPanel says that an attempt is a seat of a kind's panel. These seats are numbered from 2k+2.
func (b *Build) OnKindPanel(a *Attempt) bool {
	return a.Round == RoundPanel && int(a.Seat) > b.fullPanel()
}

// firstPanel lists the seats of the panel that judges.
func (b *Build) firstPanel() []*Attempt { return slices.DeleteFunc(b.Round(RoundPanel), b.OnKindPanel) }

// kindSeats is how many seats of kinds' panels were assigned.
func (b *Build) kindSeats() int { return len(b.Round(RoundPanel)) - len(b.firstPanel()) }

// oddResult is a result that differs from the judged one, and the votes of one kind on it.
type oddResult struct {
	kind          string
	result        ID
	with, against int // domains
}

// oddResults lists the odd results of each kind, in the order of their first attempts. Every run
// votes, except rechecks and runs that hit a limit.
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

// votesMissing is the least number of further votes that could decide an odd result, 0 if it is
// decided. More domains than can collude confirm or refute it. A full panel against it for each
// vote in favour refutes it too, so that one forger cannot make a large farm build hundreds of times.
func (b *Build) votesMissing(o oddResult) int {
	enough := int(b.Kinds.Colluders) + 1
	return max(0, min(enough-o.with, enough-o.against, b.fullPanel()*o.with-o.against))
}

// tieVotes is 1 if a confirmed result has as many votes as the judged one. Each would contradict the other,
// and neither could be delivered.
func (b *Build) tieVotes(o oddResult, judged ID) int {
	if b.Rules.Has(RuleNeverContradicted) && b.confirms(o) && o.with == len(slices.DeleteFunc(b.votes(), func(a *Attempt) bool { return a.Result() != judged })) {
		return 1
	}
	return 0
}

// confirms says that more domains of its kind have an odd result than can collude.
func (b *Build) confirms(o oddResult) bool { return o.with > int(b.Kinds.Colluders) }

// confirmedOdd lists the odd results that their kinds confirm.
func (b *Build) confirmedOdd(judged ID) []oddResult {
	if len(b.Kinds.Of) == 0 || b.Contest != nil || b.limits(judged) {
		return nil
	}
	return slices.DeleteFunc(b.oddResults(judged), func(o oddResult) bool { return !b.confirms(o) })
}

// among says that an attempt opened one of these results.
func (a *Attempt) among(list []oddResult) bool {
	return a.State == AttemptOpened && slices.ContainsFunc(list, func(o oddResult) bool { return o.result == a.Result() })
}

// askKinds seats more machines for the first odd result that is not decided and whose kind has
// some left. It returns false if it has seated nobody.
func (b *Build) askKinds(e *Env, judged ID) bool {
	if b.limits(judged) {
		return false
	}
	for _, o := range b.oddResults(judged) {
		if n := max(b.votesMissing(o), b.tieVotes(o, judged)); n > 0 && b.seatKind(e, o.kind, n) {
			return true
		}
	}
	return false
}

// seatKind seats up to n domains that have had no machine of the kind in this build: in the order
// of the permutation, the builder's last. A domain sends its first such worker that can sit.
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
			if seated < n && b.seat(e, RoundPanel, uint32(first+seated), c) {
				seated++
				break
			}
		}
	}
	return seated > 0
}

// deliverByKind ends a build of which a kind has confirmed an odd result. It delivers the
// builder's result only if a kind or the panel has confirmed that.
func (b *Build) deliverByKind(e *Env, judged ID, confirmed []oddResult) {
	result := judged
	if a := b.Builder(); a.among(confirmed) && !a.Slashed {
		result = a.Result()
	}
	b.deliver(e, EnvironmentDependent, result, b.flaky(fmt.Sprintf(
		"the result depends on the kind of machine: %d %ss of kind %s have one result, and the panel has another", confirmed[0].with, e.Pool.Domain, confirmed[0].kind)))
}

// kindFee is the most that a seat of a kind's panel earns: a panel's fee, or less if the budget would not
// cover that beside the price and all other fees that the build can owe.
func (b *Build) kindFee(e *Env) escrow.Credits {
	seats := escrow.Credits(b.kindSeats())
	if seats == 0 {
		return 0
	}
	price := max(0, b.earned(e, b.Builder()), b.bidPrice(e))
	spare := b.Terms.Budget - price - e.Params.AuctioneerFee - escrow.Credits(b.Terms.rebuilds())*e.mostFee(&b.Terms)
	return min(b.seatRuns(RoundPanel, 1)*e.mostFee(&b.Terms), max(0, spare)/seats)
}

// kindCosts is what the fine of a worker with a kind grows by: the fees of as many seats as its
// vote can have called. So accomplices on these seats earn nothing that the coalition has not paid.
func (b *Build) kindCosts(e *Env, a *Attempt) escrow.Credits {
	return escrow.Credits(min(b.kindSeats(), b.fullPanel())) * min(b.kindFee(e), b.seatRuns(RoundPanel, 1)*b.finedBy(e, a).ValidatorFee)
}

// uncontradicted says that a challenge's seat has a kind of which nobody has the decided result.
// A challenge has no money for a second panel, so such a seat is not fined.
func (b *Build) uncontradicted(a *Attempt, decided ID) bool {
	kind := b.KindOf(a)
	return b.Contest != nil && kind != "" && !slices.ContainsFunc(b.Round(RoundPanel), func(o *Attempt) bool {
		return o.State == AttemptOpened && o.Result() == decided && b.KindOf(o) == kind
	})
}
