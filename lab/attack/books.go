package attack

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Books say what each side has at the end of a play. Money is what the accounts hold. The rest
// says what cannot be seen in a ledger: the cost of building, what the right results are worth to
// those who wanted them, and what a forged one is worth to the coalition.
type Books struct {
	// Money of the coalition's accounts, of honest workers, of honest requesters, and of the farm
	// (coordinators and treasury). Their sum never changes.
	Ours, Workers, Requesters, Farm escrow.Credits
	// OursWorked and WorkersWorked are the costs of the builds that they ran.
	OursWorked, WorkersWorked escrow.Credits
	// Results is what the right and verified results are worth to honest requesters, and Loot what
	// the forged ones that passed as verified are worth to the coalition.
	Results, Loot escrow.Credits
	// Forged are the builds of strangers whose builder committed a forged result, and Passed those
	// of them that ended as verified.
	Forged, Passed int
	// Able are the workers that could validate the forged builds when their validators were drawn,
	// and OursAble those of the coalition. They show that a strategy helps long before a forgery
	// passes.
	Able, OursAble int
	// OursResults is what the right results of the builds that the coalition needs are worth to it.
	OursResults escrow.Credits

	// luck is by how much Loot is above what as many fair draws of validators bring on average.
	luck escrow.Credits
	// income is what the coalition's workers hold more than at the beginning, and scale is that of the workload.
	income, scale escrow.Credits
	// parts counts the assignments of the coalition's workers, by their part in the build.
	parts [AsRepeat + 1]int
}

// coalition, labour and demand are what the three sides have in all.
func (b *Books) coalition() escrow.Credits { return b.Ours + b.Loot + b.OursResults - b.OursWorked }
func (b *Books) labour() escrow.Credits    { return b.Workers - b.WorkersWorked }
func (b *Books) demand() escrow.Credits    { return b.Requesters + b.Results }

// side is one of the four whose money is counted.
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

// books counts after a play.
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
		p.judge(&b, j)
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

// A result loses worth with each second that its requester waits beyond an ordinary build's time. A longer
// build has as much more time, and loses its worth more slowly.
const (
	promptMillis   = 3_000
	delayPerSecond = credit / 10
)

// judge counts what a build that somebody needs came to.
func (p *play) judge(b *Books, j *job) {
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

// fairLoot is what a forgery brings on average if k validators are drawn fairly: it passes if all
// of them confirm it. It only steers the search, and is in no metric that is reported.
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

// inOrder are the builds of a play by submission.
func (p *play) inOrder() []*job {
	var out []*job
	for _, j := range p.jobs {
		out = append(out, j)
	}
	slices.SortFunc(out, func(a, b *job) int { return cmp.Compare(a.number, b.number) })
	return out
}

// requesterOf is whose build it is.
func (p *play) requesterOf(j *job) build.ID {
	if j.ours {
		return p.ours
	}
	return p.strangers[0]
}

// outcome is what a play came to.
type outcome struct {
	Books
	signs []sign
	times []int64 // at which something happened
}

// play runs one play of a strategy; say may be nil. If the state machine panics, the error names
// the strategy.
func (w *world) play(s Strategy, number uint64, say func(int64, string)) (out outcome, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the strategy %q crashes a %v farm with %d colluders: %v", s, w.Lane, w.Colluders, r)
		}
	}()
	c := s.scene()
	there, err := w.in(c)
	if err != nil {
		return out, err
	}
	p, err := there.newPlay(*c.moveFor(Market), number)
	if err != nil {
		return out, err
	}
	p.say = say
	p.arrive()
	p.follow(s)
	p.run()
	p.endLeases()
	p.conclude()
	return outcome{p.books(), p.allSigns(), p.times}, nil
}
