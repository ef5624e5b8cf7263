package attack

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Books contains the balance of each side at the end of one simulated run (a play). Besides the money in the accounts,
// it counts values that no ledger shows: the cost of building, the worth of correct results to their requesters, and
// the worth of forged results to the coalition.
type Books struct {
	// Ours, Workers, Requesters and Farm are the money of the coalition's accounts, of honest workers, of honest
	// requesters, and of the coordinators and treasury. Their sum never changes.
	Ours, Workers, Requesters, Farm escrow.Credits
	// OursWorked and WorkersWorked are the costs of the builds that the coalition's workers and the honest workers ran.
	OursWorked, WorkersWorked escrow.Credits
	// Results is the worth of the correct, verified results to honest requesters. Loot is the worth to the coalition of the
	// forged results that passed as verified.
	Results, Loot escrow.Credits
	// Forged counts the honest requesters' builds whose builder committed a forged result. Passed counts the forged builds
	// that ended as verified.
	Forged, Passed int
	// Able counts the workers that were eligible to validate the forged builds when the validators were drawn. OursAble
	// counts the coalition's workers among them. The ratio shows that a strategy helps long before any forgery passes.
	Able, OursAble int
	// OursResults is the worth to the coalition of the correct results of the builds that it needs.
	OursResults escrow.Credits

	// luck is the part of Loot, the gain from forgeries that passed, that is due to chance. It is Loot minus the gain to be
	// expected if validators are drawn fairly.
	luck escrow.Credits
	// income is the increase in the money of the coalition's workers during the play. scale is the workload's factor for
	// prices and worth.
	income, scale escrow.Credits
	// parts counts how often the colluding workers were assigned to a build. The index is their role in the build, such as
	// AsBuilder.
	parts [AsRepeat + 1]int
}

// coalition returns the total welfare of the colluding operators: their money, plus the worth of their forged and
// correct results, minus the cost of their runs. The methods labour and demand do the same for the honest workers and
// the honest requesters.
func (b *Books) coalition() escrow.Credits { return b.Ours + b.Loot + b.OursResults - b.OursWorked }
func (b *Books) labour() escrow.Credits    { return b.Workers - b.WorkersWorked }
func (b *Books) demand() escrow.Credits    { return b.Requesters + b.Results }

// side returns the field of b in which the money of the account id is counted.
func (p *play) side(b *Books, id build.ID) *escrow.Credits {
	if i, ok := p.byID[id]; ok {
		if p.machines[i].ours {
			return &b.Ours
		}
		return &b.Workers
	}
	switch {
	case id == p.ours:
		return &b.Ours
	case slices.Contains(p.strangers, id):
		return &b.Requesters
	}
	return &b.Farm
}

// books computes the Books of a play that has ended.
func (p *play) books() Books {
	b := Books{scale: p.scale}
	for i := range p.workers {
		if p.workers[i].ours {
			b.OursWorked += p.worked[i]
		} else {
			b.WorkersWorked += p.worked[i]
		}
	}
	escrows := map[build.ID]*job{}
	for _, j := range p.jobs {
		escrows[build.EscrowID(j.id)] = j
		p.bookResult(&b, j)
	}
	for _, a := range p.state.Ledger().Accounts() {
		side := p.side(&b, a.ID)
		if j := escrows[a.ID]; j != nil && !j.ours && !j.contest {
			side = &b.Requesters // a build that has not settled; what the coalition's would cost is lost to it
		}
		*side += a.Available + a.Held + a.Stake
		if i, ok := p.byID[a.ID]; ok && p.machines[i].ours {
			b.income += a.Available + a.Held + a.Stake - p.budget
		}
	}
	return b
}

// A result loses delayPerSecond of its worth for each second that its requester waits beyond promptMillis, the time of
// an ordinary build. A longer build is allowed more time, and loses its worth more slowly.
const (
	promptMillis   = 3_000
	delayPerSecond = credit / 10
)

// bookResult adds the outcome of a build that its requester needs to b: the worth of its result, and whether it was forged.
func (p *play) bookResult(b *Books, j *job) {
	r, ok := p.state.Build(j.id)
	if !ok || !j.needed {
		return
	}
	for i := range r.Attempts {
		if a := &r.Attempts[i]; p.colludes(a.Worker) {
			b.parts[knownRole(a)]++
		}
	}
	_, withdrawn := p.state.Withdrawn(j.id)
	verified := r.Verdict == build.Agreed || r.Verdict == build.Judged || r.Verdict == build.Unsampled
	looted := verified && r.Delivered == forgedDigest && !j.ours
	if looted {
		b.Loot += j.risk
	}
	if j.forged && !j.ours && r.Sampling != build.SampledOut { // p_max is a promise about builds that are validated
		b.Forged++
		b.Able += j.able
		b.OursAble += j.oursAble
		b.luck -= p.fairLoot(j, int(r.Terms.Validators))
		if looted {
			b.Passed++
			b.luck += j.risk
		}
	}
	if !verified || withdrawn || !slices.Contains(rightDigests, r.Delivered) {
		return
	}
	longer := max(p.millis, runMillis)
	late := max(0, cmp.Or(r.SettledAt, p.state.Now())-j.asked-promptMillis-2*(longer-runMillis)) * runMillis / longer
	left := p.scale * max(0, worth-delayPerSecond*escrow.Credits(late)/1_000)
	if j.ours {
		b.OursResults += left
	} else {
		b.Results += left
	}
}

// fairLoot returns the expected gain of a forgery if k validators are drawn fairly. The forgery passes only if all of
// them confirm it. The value only guides the search, and is in no reported metric.
func (p *play) fairLoot(j *job, k int) escrow.Credits {
	confirm := 0
	for i := range p.Colluders {
		if r := p.orders[i].conduct[Theirs][AsChecker].result; r == Forged || r == Covered {
			confirm++
		}
	}
	loot := j.risk
	for i := range k {
		loot = loot * escrow.Credits(max(0, confirm-1-i)) / escrow.Credits(max(1, p.Workers-1-i))
	}
	return loot
}

// inOrder returns the builds of a play in the order of their submission.
func (p *play) inOrder() []*job {
	var out []*job
	for _, j := range p.jobs {
		out = append(out, j)
	}
	slices.SortFunc(out, func(a, b *job) int { return cmp.Compare(a.number, b.number) })
	return out
}

// requesterOf returns the coalition's account if the build is its own, and otherwise the first honest requester's
// account.
func (p *play) requesterOf(j *job) build.ID {
	if j.ours {
		return p.ours
	}
	return p.strangers[0]
}

// outcome is the result of one play.
type outcome struct {
	Books
	signs []sign
	times []int64 // at which something happened
}

// play simulates a strategy once, with the random draws that number selects. say receives a narration, and may be nil.
// If the state machine panics, the error names the strategy.
func (w *world) play(s Strategy, number uint64, say func(int64, string)) (out outcome, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the strategy %q crashes a %v farm with %d colluders: %v", s, w.Lane, w.Colluders, r)
		}
	}()
	c := s.scene()
	there, err := w.forScene(c)
	if err != nil {
		return out, err
	}
	p, err := there.newPlay(*c.moveFor(Market), number)
	if err != nil {
		return out, err
	}
	p.say = say
	p.scheduleMarket()
	p.scheduleMoves(s)
	p.run()
	p.endLeases()
	p.narrateEnd()
	return outcome{p.books(), p.allSigns(), p.times}, nil
}
