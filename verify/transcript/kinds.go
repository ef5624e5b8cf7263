package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file has kinds of machines since build.RulesOperated, PROTOCOL 8.3. It is implemented from
// that text, without calling the state machine.

// fullPanel returns 2k + 1.
func (j *judge) fullPanel() int { return 2*int(min(j.b.Terms.Validators, build.MaxSeats)) + 1 }

// readKinds checks the record's kinds and notes them by worker.
func (j *judge) readKinds() {
	b, k := j.b, &j.b.Kinds
	j.kinds = map[[32]byte]string{}
	if len(k.Of) == 0 {
		expect(j, "Build.Kinds.Colluders", 0, k.Colluders)
	} else if expect(j, "Build.Kinds.Of", len(b.Eligible), len(k.Of)) {
		for i, kind := range k.Of {
			if kind != "" {
				j.kinds[b.Eligible[i].Worker] = kind
			}
		}
		if len(j.kinds) == 0 || b.Stake == 0 {
			j.deviate("Build.Kinds.Of", "no list, unless the build has a stake and a worker has a kind", "a list")
		}
		j.between("Build.Kinds.Colluders", int64(k.Colluders), int64(j.colluders(int(b.Domains))), build.MaxWorkers)
		j.notChecked("the kinds of %d workers, and that %d independent parties of the pool are assumed to collude: the log has the admin's commands", len(j.kinds), k.Colluders)
	}
	if asked := b.Terms.Kind; asked != "" {
		if slices.ContainsFunc(k.Of, func(kind string) bool { return kind != asked }) || b.Stake > 0 && len(k.Of) != len(b.Eligible) {
			j.deviate("Build.Kinds.Of", "only the kind "+show(asked)+", which the terms name", "another kind, or none")
		}
		j.notChecked("that all eligible workers are of the kind %s: the log has the admin's commands", show(asked))
	}
	for i, kind := range k.LeftOut {
		if kind == "" || b.Stake == 0 || slices.Contains(k.Of, kind) || i > 0 && k.LeftOut[i-1] >= kind {
			j.deviate(fmt.Sprintf("Build.Kinds.LeftOut[%d]", i), "kinds of no eligible worker, ascending, in a build with a stake", show(kind))
		}
	}
}

// panelFee returns the whole fee of a panel's seat.
func (j *judge) panelFee(f escrow.Credits) escrow.Credits {
	if j.b.Terms.Vary != 0 {
		return 2 * f
	}
	return f
}

// kindStake returns what S grows by where eligible workers have kinds.
func (j *judge) kindStake() escrow.Credits {
	if len(j.kinds) == 0 {
		return 0
	}
	return escrow.Credits(j.fullPanel()) * j.panelFee(j.t.Params.ValidatorFee)
}

// kindSeat reports whether an attempt sits on the panel of a kind.
func (j *judge) kindSeat(a at) bool {
	return len(j.kinds) > 0 && j.b.Contest == nil && a.Round == build.RoundPanel && int64(a.Seat) > int64(j.fullPanel())
}

// vote is a result that a machine of a kind had.
type vote struct {
	kind   string
	result [32]byte
}

// poll counts the votes of a build's attempts from the first on.
type poll struct {
	counted int // attempts
	judged  int // runs with the judged result, of any kind or none
	odd     []vote
	votes   map[vote]int
	ofKind  map[string]int
	asked   map[[2]string]bool // kind and domain
}

// count adds the attempts before an index to the poll.
func (j *judge) count(p *poll, end int, judged [32]byte) {
	for ; p.counted < end; p.counted++ {
		a := at{&j.b.Attempts[p.counted], p.counted}
		v := vote{j.kinds[a.Worker], a.result()}
		p.asked[[2]string{v.kind, a.Domain}] = true
		if a.Round != build.RoundRecheck && a.opened() && v.result == judged {
			p.judged++
		}
		if v.kind == "" || a.Round == build.RoundRecheck || !a.opened() || a.limited() {
			continue
		}
		if p.votes[v] == 0 && v.result != judged {
			p.odd = append(p.odd, v)
		}
		p.votes[v]++
		p.ofKind[v.kind]++
	}
}

// open reports whether an odd result is neither confirmed nor refuted, or is confirmed and ties with the
// judged one (8.3).
func (j *judge) open(p *poll, v vote) bool {
	c, yes := int(j.b.Kinds.Colluders), p.votes[v]
	no := p.ofKind[v.kind] - yes
	return yes <= c && no <= c && no < j.fullPanel()*yes || j.has(build.RuleNeverContradicted) && yes > c && yes == p.judged
}

// hearKinds checks the panels of kinds and notes the odd results that they confirm. The farm seats
// at once only as many as could decide, so each seat was needed after all votes before it.
func (j *judge) hearKinds(judged [32]byte) {
	j.ending.confirmed = map[[32]byte]bool{}
	if len(j.kinds) == 0 {
		return
	}
	p := &poll{votes: map[vote]int{}, ofKind: map[string]int{}, asked: map[[2]string]bool{}}
	var decided int64 // when the first panel had committed
	for _, a := range j.attempts.panel {
		decided = max(decided, a.CommittedAt)
	}
	for i, a := range j.attempts.kin {
		j.count(p, a.index, judged)
		expect(j, a.field("Seat"), uint32(j.fullPanel()+1+i), a.Seat)
		j.after(a.field("AssignedAt"), a.AssignedAt, "the first panel's commitments", decided)
		j.seatOfKind(p, a)
	}
	j.count(p, len(j.b.Attempts), judged)
	for _, v := range p.odd {
		if int64(p.votes[v]) > int64(j.b.Kinds.Colluders) {
			j.ending.confirmed[v.result] = true
			j.proven("%d independent parties of kind %q have another result than the panel, more than are assumed to collude", p.votes[v], v.kind)
		} else if left := len(j.unasked(p, v.kind)); j.open(p, v) && left > 0 {
			j.notChecked("that %d more workers of kind %q were away or without stake when an odd result needed them", left, v.kind)
		}
	}
}

// seatOfKind checks that a seat was needed and went to the next worker of its kind.
func (j *judge) seatOfKind(p *poll, a at) {
	kind := j.kinds[a.Worker]
	if !slices.ContainsFunc(p.odd, func(v vote) bool { return v.kind == kind && j.open(p, v) }) {
		j.deviate(a.field("Worker"), "a worker of a kind whose odd result is not decided", j.who(a.Worker))
	}
	switch skipped := slices.Index(j.unasked(p, kind), build.Candidate{Domain: a.Domain, Worker: a.Worker}); {
	case skipped < 0:
		j.deviate(a.field("Domain"), "an independent party that has had no machine of this kind in the build", show(a.Domain))
	case skipped > 0:
		j.notChecked("that %d workers of kind %q before %s were away or without stake at their turn", skipped, kind, j.who(a.Worker))
	}
	if !a.opened() && a.State != build.AttemptMismatched && a.State != build.AttemptSilent {
		j.deviate(a.field("State"), "opened, found not to match its commitment, or silent", stateName(a.State))
	}
}

// unasked returns the workers that may still sit for a kind, in their turn.
func (j *judge) unasked(p *poll, kind string) []build.Candidate {
	turn := map[string]int{j.attempts.winner.Domain: len(j.b.Names)}
	for i, c := range j.b.Names {
		turn[c.Domain] = i
	}
	left := slices.DeleteFunc(j.peers(), func(c build.Candidate) bool {
		return j.kinds[c.Worker] != kind || p.asked[[2]string{kind, c.Domain}]
	})
	slices.SortStableFunc(left, func(a, b build.Candidate) int { return turn[a.Domain] - turn[b.Domain] })
	return left
}

// dependsOnKind changes the verdict if a kind has confirmed an odd result.
func (j *judge) dependsOnKind() {
	e, w := &j.ending, j.attempts.winner
	if len(e.confirmed) == 0 {
		return
	}
	e.verdict = build.EnvironmentDependent
	if w.opened() && e.confirmed[w.result()] && !e.slashed[w.index] {
		e.result = w.result()
	}
}

// kindFee returns φ, the fee of a seat on the panel of a kind.
func (j *judge) kindFee() escrow.Credits {
	t, p, w := &j.b.Terms, &j.t.Params, j.attempts.winner
	if len(j.attempts.kin) == 0 || w == nil {
		return 0
	}
	k := escrow.Credits(t.Validators)
	seat := j.mostFee()
	if t.Vary != 0 {
		seat *= 2
	}
	others := p.AuctioneerFee + (k+1)*j.mostFee() + (3*k+1)*seat
	spare := t.Budget - others - max(0, j.earned(*w), j.bidPrice())
	return min(seat, max(0, spare)/escrow.Credits(len(j.attempts.kin)))
}

// kindCosts returns what a worker's fine grows by.
func (j *judge) kindCosts(a at) escrow.Credits {
	if j.kinds[a.Worker] == "" {
		return 0
	}
	return escrow.Credits(min(len(j.attempts.kin), j.fullPanel())) * min(j.ending.kindFee, j.panelFee(j.finedFee(a)))
}

// excused reports whether a challenge's seat is not fined, because nobody of its kind has the
// decided result.
func (j *judge) excused(a at) bool {
	kind := j.kinds[a.Worker]
	return j.b.Contest != nil && kind != "" && !slices.ContainsFunc(j.attempts.panel, func(o at) bool {
		return j.kinds[o.Worker] == kind && o.opened() && o.result() == j.ending.found
	})
}
