package build

import (
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/wire"
)

// Nobody may choose a build's validators by claiming tools, kinds or sizes (RuleOddsKept). The build records how far such
// claims have narrowed its draw, and gets more validators in return. docs/spec/PROTOCOL.md, 8.9, has the reasons.

// seatsPerPass is how many validators a private pool adds for each drawn party that it has to skip. With only one, the
// odds of an undetected forgery would still grow in a tool class in which almost half of the parties collude.
const seatsPerPass = 2

// Odds holds the numbers that a build records about its draw of validators, so that readers can compute the probability
// that all validators collude. It is zero for a challenge.
type Odds struct {
	// Parties is the number of independent parties (domains) that were present when Eligible was fixed, before any were
	// excluded. Accomplices and AllowedPPM are derived from Parties and the farm's parameters. They are recorded because a
	// build does not contain those parameters.
	Parties, Accomplices, AllowedPPM uint32
	// Unlisted is the number of parties (domains) that were excluded only because they are not on the build's shortlist.
	// Suspended workers do not count.
	Unlisted uint32
	// Others is the number of parties (domains) from which the validators were drawn. It includes Unlisted, and excludes
	// the workers that were moved to the end of the drawn order. Seats is the number of validators. Asked is the number of
	// drawn workers up to the last one that became a validator. All three are 0 until the validators are drawn.
	Others, Seats, Asked uint32
}

// Code encodes or decodes the value in its canonical form.
func (o *Odds) Code(c *wire.Coder) {
	for _, n := range []*uint32{&o.Parties, &o.Accomplices, &o.AllowedPPM, &o.Unlisted, &o.Others, &o.Seats, &o.Asked} {
		c.U32(n)
	}
	if c.Err() == nil && (max(o.Parties, o.Accomplices, o.Unlisted, o.Others, o.Asked) > MaxAttempts || o.Seats > MaxSeats) {
		c.Refuse("a build's draw has too many parties or seats")
	}
}

// presentParties counts the independent parties (domains) of the workers that are not gone, whatever tools or resources
// these workers claim. It leaves out the given operator, which is the requester's.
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

// wholePool describes the draw of validators for a build among the given number of parties, if none of them is
// excluded.
func (e *Env) wholePool(t *Terms, parties int) assurance.Draw {
	return assurance.NewDraw(parties, int(t.Validators), e.Params.GammaPPM, e.Params.PMaxPPM)
}

// oddsOf returns the Odds that a build records when its eligible workers are fixed.
func (e *Env) oddsOf(t *Terms, parties int) Odds {
	d := e.wholePool(t, parties)
	return Odds{Parties: uint32(d.Parties), Accomplices: uint32(d.Accomplices), AllowedPPM: uint32(d.AllowedPPM)}
}

// asDraw converts the recorded numbers to an assurance.Draw in which no validator has been asked yet.
func (o *Odds) asDraw(t *Terms) assurance.Draw {
	return assurance.Draw{Parties: int(o.Parties), Accomplices: int(o.Accomplices), AllowedPPM: int(o.AllowedPPM), Ordered: int(t.Validators), Others: int(o.Others)}
}

// classTooSmall reports whether a private pool gives no builds to a tool class of n parties (domains). Under
// RuleOddsKept that is so if the class is too small for the required odds against collusion, and a larger class exists.
func (e *Env) classTooSmall(rules Rules, t *Terms, f *Field, n, largest int) bool {
	if !rules.Has(RuleOddsKept) || !e.house() || n == largest {
		return false
	}
	d := f.Odds.asDraw(t)
	d.Others = n - 1
	return !d.Enough(d.Ordered)
}

// trustedDomains counts the independent parties (domains) that have at least one worker which is not suspended. The
// candidates must be sorted by domain.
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

// seats returns the number of validators in the first round. An extra validator that makes up for the builder's run is
// not counted; its seat comes after theirs.
func (b *Build) seats() uint32 { return max(b.Terms.Validators, b.Odds.Seats) }

// spareSeats returns how many validator seats may stay empty. The result then still has as many validators as the
// requester ordered, but perhaps worse odds against collusion.
func (b *Build) spareSeats() int { return int(b.seats() - b.Terms.Validators) }

// countSeats sets b.Odds.Others and b.Odds.Seats for the order of validators that was just drawn.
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

// firstSeats returns how many validators the first draw chooses. A pool with prices chooses only as many as the
// requester pays for. A private pool may choose more, to reach the required odds against collusion.
func (b *Build) firstSeats(e *Env) int {
	if !e.house() {
		return int(b.Terms.Validators)
	}
	n, _ := b.Odds.asDraw(&b.Terms).Validators(MaxSeats) // if no number is enough, more validators would only cost time
	return n
}

// noteAsked records in b.Odds.Asked how many drawn workers were used up, after one of them has become a validator.
func (b *Build) noteAsked() {
	if b.Odds.Seats > 0 {
		b.Odds.Asked = b.NextName
	}
}

// addSeats adds validators to a build of a private pool under RuleOddsKept, to make up for drawn workers that were
// skipped. Otherwise colluders could validate each other wherever honest workers cannot run a build. It never goes
// beyond the assumed number of accomplices plus one, which is always enough.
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

// recordedDraw describes the draw of the build's validators: among how many parties they were drawn, and how many were asked
// and answered. The result is zero before RuleOddsKept, and for a build without validators.
func (b *Build) recordedDraw() assurance.Draw {
	if b.Odds.Seats == 0 {
		return assurance.Draw{}
	}
	d := b.Odds.asDraw(&b.Terms)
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

// olderDraw reconstructs the draw of validators for a build from before RuleOddsKept, which recorded no Odds. If the
// build's worker lists were dropped when it settled, the size of its tool class counts only the workers that took part.
func (b *Build) olderDraw(p *Params) assurance.Draw {
	if b.Sampling == SampledOut || b.Builder() == nil {
		return assurance.Draw{}
	}
	parties, others := int(b.Domains), int(b.Domains)-1
	shortlisted := b.Rules.Has(RuleShortlist) && len(b.Classes.Of) == 1 && parties == b.listSize() // its class may be of any size
	if b.Classes.Domains > 0 && !shortlisted {
		parties = int(b.Classes.Domains)
		others = b.peerDomains()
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

// AssuranceIn returns how well a row of the build was checked, like RowAssurance. It also uses the farm's parameters p
// to judge the draw of a build from before rules 12, which RowAssurance cannot do.
func (b *Build) AssuranceIn(p *Params, row int) assurance.Assurance {
	a := b.RowAssurance(row)
	if !b.Rules.Has(RuleOddsKept) && b.Delivers && b.Contest == nil {
		a.Draw = b.olderDraw(p)
	}
	return a
}

// NarrowedAgain reports whether the pool would accept the same build now, but again could draw its validators from too
// few parties for the required odds against collusion.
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

// largestClass returns the number of independent parties (domains) in the largest tool class among the eligible workers
// f. Suspended workers do not count.
func (e *Env) largestClass(f *Field) (largest int) {
	names, sizes := f.classSizes(func(i int) bool { return !e.suspended(f.Eligible[i].Worker) })
	for _, class := range names {
		largest = max(largest, sizes[class])
	}
	return largest
}
