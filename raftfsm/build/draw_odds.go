package build

import (
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/wire"
)

// Nobody may choose a build's validators by claiming tools, kinds or sizes (RuleOddsKept). The build records how far such
// claims have narrowed its draw, and gets more validators in return. docs/spec/PROTOCOL.md, 8.9, has the reasons.

// seatsPerPass is how many validators a private pool adds to a build for each drawn party that it has to skip. Skipping
// honest parties raises the chance that all validators collude, and the extra validators make up for that. One would be
// too few where almost half of the parties with the builder's tools collude.
const seatsPerPass = 2

// Odds holds the numbers that a build records about its draw of validators, so that readers can compute the probability
// that all validators collude. It is zero for a challenge.
type Odds struct {
	// Parties is the number of independent parties (operators or machines) that were present when the build's eligible
	// workers were fixed. It includes the parties that were then excluded.
	//
	// Accomplices is how many parties are assumed to collude with the builder. AllowedPPM is the highest acceptable chance
	// of a confirmed forgery, in parts per million. Both follow from Parties and the farm's parameters. They are recorded
	// because a build does not contain those parameters.
	Parties, Accomplices, AllowedPPM uint32
	// Unlisted is the number of parties (domains) that were excluded only because they are not on the build's shortlist.
	// Suspended workers do not count.
	Unlisted uint32
	// Others is the number of independent parties from which the validators were drawn. It includes the parties counted in
	// Unlisted. It excludes workers that are used only as a last resort, because they are suspended or have given up this
	// build.
	//
	// Seats is the number of validators. Asked is how many workers were tried, in the drawn order, to find them. All three
	// fields are 0 until the validators are drawn.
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

// oddsOf returns the numbers from which readers can later compute the chance that a build's validators all collude. The
// argument `parties` is the number of independent operators or machines in the pool. A build records the result when
// its eligible workers are fixed.
func (e *Env) oddsOf(t *Terms, parties int) Odds {
	d := e.wholePool(t, parties)
	return Odds{Parties: uint32(d.Parties), Accomplices: uint32(d.Accomplices), AllowedPPM: uint32(d.AllowedPPM)}
}

// asDraw converts the recorded numbers to an assurance.Draw in which no validator has been asked yet.
func (o *Odds) asDraw(t *Terms) assurance.Draw {
	return assurance.Draw{Parties: int(o.Parties), Accomplices: int(o.Accomplices), AllowedPPM: int(o.AllowedPPM), Ordered: int(t.Validators), Others: int(o.Others)}
}

// classTooSmall reports whether a private pool gives no builds to a group of workers with the same installed tools (a
// tool class). n is the number of independent parties in that class, and `largest` is the number in the pool's largest
// class.
//
// Under RuleOddsKept a class is too small if validators drawn from it would too likely all collude. The largest class
// is never too small.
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

// seats returns how many validators the build has in its first round. If the builder's run hits a time or memory limit,
// one more validator is added in its place. That one is not counted here, and gets the next seat number.
func (b *Build) seats() uint32 { return max(b.Terms.Validators, b.Odds.Seats) }

// spareSeats returns how many more validators the build has drawn than the requester ordered. The extra ones only lower
// the chance that all validators collude, so the build can finish without them.
func (b *Build) spareSeats() int { return int(b.seats() - b.Terms.Validators) }

// countSeats records two numbers after the validators' order was drawn. b.Odds.Others becomes the number of independent
// parties from which they were drawn. b.Odds.Seats becomes the number of validators to use. It does nothing before
// RuleOddsKept.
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

// noteAsked records how far the build has got in the random order from which it takes its validators. It stores the
// number of workers asked so far in b.Odds.Asked. It is called after a worker has become a validator.
func (b *Build) noteAsked() {
	if b.Odds.Seats > 0 {
		b.Odds.Asked = b.NextName
	}
}

// addSeats adds validators to a build of a private pool, to make up for drawn workers that had to be skipped. It
// applies under RuleOddsKept. Without it, colluders could validate each other's results for any build that honest
// workers cannot run.
//
// It stops at one more validator than the builder is assumed to have accomplices, because at least one validator is
// then honest.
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

// olderDraw estimates from how many parties the validators were drawn, for a build under rules older than RuleOddsKept.
// Such a build did not record these numbers.
//
// A settled build may also have lost its full list of eligible workers. The parties with the builder's tools are then
// counted only among the workers that took part.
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

// AssuranceIn returns how well one action of the build was checked. The argument `row` is the action's index, or -1 for
// the whole result.
//
// It differs from RowAssurance only for a build under rules older than version 12, which did not record how its
// validators were drawn. AssuranceIn reconstructs that draw from the farm's parameters p.
func (b *Build) AssuranceIn(p *Params, row int) assurance.Assurance {
	a := b.RowAssurance(row)
	if !b.Rules.Has(RuleOddsKept) && b.Delivers && b.Contest == nil {
		a.Draw = b.olderDraw(p)
	}
	return a
}

// NarrowedAgain reports whether submitting the same build now would give a draw of validators that is too weak. That is
// so if the pool would accept the build, but has so few suitable parties that the validators would too likely all
// collude.
func (b *Build) NarrowedAgain(e *Env) bool {
	f, out := e.Field(&b.Terms, b.Requester, b.Operator, e.wholeStake)
	if out.Code != Done {
		return false
	}
	largest := e.trustedDomains(f.Eligible)
	if len(f.Classes.Of) > 1 && !f.Classes.across() {
		largest = e.largestClass(&f, func(int) bool { return false })
	}
	d := e.wholePool(&b.Terms, max(int(f.Odds.Parties), int(f.Classes.Domains), f.Domains))
	d.Others = largest - 1
	maximum := d.Ordered
	if e.house() {
		maximum = MaxSeats
	}
	_, ok := d.Validators(maximum)
	return !ok
}

// largestClass returns the number of independent parties (domains) in the largest tool class among the eligible workers
// f. Suspended workers do not count, nor does a worker f.Eligible[i] for which small(i) is true.
func (e *Env) largestClass(f *Field, small func(i int) bool) (largest int) {
	names, sizes := f.classSizes(func(i int) bool { return !small(i) && !e.suspended(f.Eligible[i].Worker) })
	for _, class := range names {
		largest = max(largest, sizes[class])
	}
	return largest
}
