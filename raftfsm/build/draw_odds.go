package build

import (
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/wire"
)

// Nobody may choose a build's validators by claiming tools, kinds or sizes (RuleOddsKept). The build records how far such
// claims have narrowed its draw, and gets more validators in return. docs/spec/PROTOCOL.md, 8.9, has the reasons.

// seatsPerPass is how many validators a private pool adds for each drawn party that it passes over. With one, the odds
// would still grow in a class of which almost half collude.
const seatsPerPass = 2

// Odds is what a build records so that readers can compute the odds of its draw. A challenge has the zero Odds.
type Odds struct {
	// Parties counts the present domains before any narrowing, when Eligible was fixed. Accomplices and AllowedPPM follow
	// from it and from the farm's parameters, which a build does not have.
	Parties, Accomplices, AllowedPPM uint32
	// Unlisted counts the domains that only the shortlist has left out, without suspended workers.
	Unlisted uint32
	// Others counts the domains from which the validators were drawn, with Unlisted and without those drawn last. Seats is
	// the number of validators' seats. Asked counts the names up to the last that took a seat. All are 0 before that draw.
	Others, Seats, Asked uint32
}

// Code is the canonical encoding.
func (o *Odds) Code(c *wire.Coder) {
	for _, n := range []*uint32{&o.Parties, &o.Accomplices, &o.AllowedPPM, &o.Unlisted, &o.Others, &o.Seats, &o.Asked} {
		c.U32(n)
	}
	if c.Err() == nil && (max(o.Parties, o.Accomplices, o.Unlisted, o.Others, o.Asked) > MaxAttempts || o.Seats > MaxSeats) {
		c.Refuse("a build's draw has too many parties or seats")
	}
}

// presentParties counts the domains of the workers that have not gone, whatever they claim. It leaves out the requester's operator.
func (e *Env) presentParties(workers []*Worker, operator string) int {
	domains := make([]string, 0, len(workers))
	for _, w := range workers {
		gone := w.Draining && e.Gone != nil && e.Gone(w.ID) // a leased worker that has gone is not draining, and is still drawn
		if !gone && (operator == "" || w.Operator != operator) {
			domains = append(domains, w.DomainIn(e.Pool))
		}
	}
	slices.Sort(domains)
	return len(slices.Compact(domains))
}

// wholePool returns the draw of a build among so many parties, if nothing narrows it.
func (e *Env) wholePool(t *Terms, parties int) assurance.Draw {
	return assurance.NewDraw(parties, int(t.Validators), e.Params.GammaPPM, e.Params.PMaxPPM)
}

// oddsOf returns what a build records when its eligible workers are fixed.
func (e *Env) oddsOf(t *Terms, parties int) Odds {
	d := e.wholePool(t, parties)
	return Odds{Parties: uint32(d.Parties), Accomplices: uint32(d.Accomplices), AllowedPPM: uint32(d.AllowedPPM)}
}

// draw returns the recorded numbers as a draw in which nobody has been asked.
func (o *Odds) draw(t *Terms) assurance.Draw {
	return assurance.Draw{Parties: int(o.Parties), Accomplices: int(o.Accomplices), AllowedPPM: int(o.AllowedPPM), Ordered: int(t.Validators), Others: int(o.Others)}
}

// classTooSmall says that a private pool gives no builds to a class of n domains: the class misses the odds, and a larger one exists.
func (e *Env) classTooSmall(rules Rules, t *Terms, f *Field, n, largest int) bool {
	if !rules.Has(RuleOddsKept) || !e.house() || n == largest {
		return false
	}
	d := f.Odds.draw(t)
	d.Others = n - 1
	return !d.Enough(d.Ordered)
}

// trustedDomains counts the domains that have a worker which is not suspended. The candidates are sorted by domain.
func (e *Env) trustedDomains(workers []Candidate) (n int) {
	last := ""
	for _, c := range workers {
		if (n == 0 || c.Domain != last) && !e.suspended(c.Worker) {
			last = c.Domain
			n++
		}
	}
	return n
}

// seats is the number of validators' seats in the first round. The seat that makes up for a builder comes after them.
func (b *Build) seats() uint32 { return max(b.Terms.Validators, b.Odds.Seats) }

// spareSeats is how many seats may stay empty. The result then has the ordered validators, and perhaps worse odds.
func (b *Build) spareSeats() int { return int(b.seats() - b.Terms.Validators) }

// countSeats records the numbers of the permutation that was just drawn.
func (b *Build) countSeats(e *Env) {
	if !b.Rules.Has(RuleOddsKept) {
		return
	}
	b.Odds.Others = b.Odds.Unlisted
	for _, c := range b.Names {
		if !b.drawnLast(c) {
			b.Odds.Others++
		}
	}
	b.Odds.Seats = uint32(b.firstSeats(e))
}

// firstSeats returns how many validators the draw seats. A pool with prices seats only those that the requester pays for.
func (b *Build) firstSeats(e *Env) int {
	if !e.house() {
		return int(b.Terms.Validators)
	}
	n, _ := b.Odds.draw(&b.Terms).Validators(MaxSeats) // if no number is enough, more validators would only cost time
	return n
}

// noteAsked records that the last used name has taken a seat.
func (b *Build) noteAsked() {
	if b.Odds.Seats > 0 {
		b.Odds.Asked = b.NextName
	}
}

// addSeats gives a build of a private pool more validators for the names that were passed over. Otherwise colluders could
// validate each other wherever honest workers cannot run a build. One validator more than there are accomplices is always enough.
func (b *Build) addSeats(e *Env) {
	if !b.Rules.Has(RuleOddsKept) || !e.house() {
		return
	}
	passed := int(b.Odds.Asked)
	for _, a := range b.Round(RoundFirst) {
		switch {
		case a.Seat == 0 || a.State == AttemptSilent:
		case a.Active() || a.State == AttemptCommitted:
			passed--
		default:
			return // results are open, and the next seat is for a run that hit a limit
		}
	}
	first := b.firstSeats(e)
	for int(b.Odds.Seats) < min(first+seatsPerPass*passed, int(b.Odds.Accomplices)+1, MaxSeats) {
		asked := b.Odds.Asked
		if !b.fillSeat(e, RoundFirst, b.Odds.Seats+1) {
			return
		}
		b.Odds.Seats++
		passed += int(b.Odds.Asked-asked) - 1
	}
}

// drawn returns from whom the validators were drawn. It is zero before RuleOddsKept, and for a build without validators.
func (b *Build) drawn() assurance.Draw {
	if b.Odds.Seats == 0 {
		return assurance.Draw{}
	}
	d := b.Odds.draw(&b.Terms)
	d.Asked = int(b.Odds.Asked)
	refused := 0
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Seat == 0 || a.Round == RoundRecheck {
			continue
		}
		if b.OnKindPanel(a) {
			d.Asked++
		}
		if a.State == AttemptOpened {
			d.Answered++
		} else if a.GaveUp || a.State == AttemptLimited {
			refused++
		}
	}
	// A pool with prices adds no seats. One party that was silent or away counts as lost, because any machine may fail.
	if priced := len(b.Terms.Value.Steps) > 0; priced && d.Asked > d.Answered+refused {
		d.Asked--
		d.Others--
	}
	return d
}

// olderDraw is drawn for a build from before RuleOddsKept. If the build has lost its lists at the settlement, its class
// counts only the workers that took part.
func (b *Build) olderDraw(p *Params) assurance.Draw {
	if b.Sampling == SampledOut || b.Builder() == nil {
		return assurance.Draw{}
	}
	parties, others := int(b.Domains), int(b.Domains)-1
	shortlisted := b.Rules.Has(RuleShortlist) && len(b.Classes.Of) == 1 && parties == b.listSize() // its class may be of any size
	if b.Classes.Domains > 0 && !shortlisted {
		parties = int(b.Classes.Domains)
		others = b.others()
	}
	d := assurance.NewDraw(parties, int(b.Terms.Validators), p.GammaPPM, p.PMaxPPM)
	d.Others = others
	d.Older = true
	for _, a := range b.Attempts {
		if a.Seat > 0 && a.Round != RoundRecheck && a.State == AttemptOpened {
			d.Answered++
		}
	}
	d.Asked = d.Answered
	return d
}

// AssuranceIn is RowAssurance in a farm with these parameters. Only with them can it judge the draw of a build from before rules 12.
func (b *Build) AssuranceIn(p *Params, row int) assurance.Assurance {
	a := b.RowAssurance(row)
	if !b.Rules.Has(RuleOddsKept) && b.Delivers && b.Contest == nil {
		a.Draw = b.olderDraw(p)
	}
	return a
}

// NarrowedAgain reports whether the pool would take the same build now, but could not keep the odds.
func (b *Build) NarrowedAgain(e *Env) bool {
	f, out := e.Field(&b.Terms, b.Requester, b.Operator, e.wholeStake)
	if out.Code != Done {
		return false
	}
	largest := e.trustedDomains(f.Eligible)
	if len(f.Classes.Of) > 1 && !f.Classes.across() {
		largest = e.largestClass(&f)
	}
	d := e.wholePool(&b.Terms, max(int(f.Odds.Parties), int(f.Classes.Domains), f.Domains))
	d.Others = largest - 1
	most := d.Ordered
	if e.house() {
		most = MaxSeats
	}
	_, ok := d.Validators(most)
	return !ok
}

// largestClass counts the domains of a field's largest class, without suspended workers.
func (e *Env) largestClass(f *Field) (largest int) {
	names, sizes := f.classSizes(func(i int) bool { return !e.suspended(f.Eligible[i].Worker) })
	for _, class := range names {
		largest = max(largest, sizes[class])
	}
	return largest
}
