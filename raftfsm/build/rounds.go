package build

import (
	"gavel/raftfsm/draw"
)

// sample decides whether the build gets validators. The seed comes from a beacon signature made after the builder's
// commitment. A build that mixes workers of several classes (installed tools) always gets validators, unless its
// terms ask for one run only. Without this rule a builder could avoid any fine by claiming to have different tools.
func (b *Build) sample(seed [32]byte) {
	if draw.Sampled(seed, uint64(b.Terms.SamplePPM)) || b.Classes.across() && !b.Terms.once() {
		b.Sampling = Sampled
		return
	}
	b.Sampling = SampledOut
	b.State = Unsealing
}

// drawSeats draws the validators. It shuffles the independent parties, except the builder's, and fills the seats in that order.
func (b *Build) drawSeats(e *Env, seed [32]byte) {
	winner, peers := b.Builder(), b.peers()
	others := make([]Candidate, 0, len(peers))
	for _, c := range peers {
		if c.Domain != winner.Domain {
			others = append(others, c)
		}
	}
	b.Names, b.NextName = b.doubtfulLast(draw.Domains(seed, others)), 0
	b.State = Drawn
	b.countSeats(e)
	for seat := uint32(1); seat <= b.seats(); seat++ {
		if b.fillSeat(e, RoundFirst, seat) {
			continue
		}
		if !b.awaitSeats(e) {
			b.conclude(e, TooFew, "fewer workers than validators asked for were left to draw")
		}
		return
	}
	b.addSeats(e)
}

// fillSeat gives a seat to the next worker in the drawn order that can take it. Skipped workers pay nothing.
func (b *Build) fillSeat(e *Env, round Round, seat uint32) bool {
	for b.NextName < uint32(len(b.Names)) || b.nameNewcomer(e, round) {
		c := b.Names[b.NextName]
		b.NextName++
		if b.seat(e, round, seat, c) {
			b.noteAsked()
			return true
		}
	}
	return false
}

// seat gives a seat to a worker. It returns false if the worker is absent, has changed its tools, or lacks the stake. A
// suspended worker joins a panel only to break a tie for which no other worker is left.
func (b *Build) seat(e *Env, round Round, seat uint32, c Candidate) bool {
	w := e.Worker(c.Worker)
	if w == nil || w.Absent || b.changedMachine(e, w) || !b.Rules.Has(RuleLeasedValidateForAll) && !w.Serves(b.Requester) { // since RuleLeasedValidateForAll, a leased worker validates for any requester
		return false
	}
	if round == RoundPanel && b.standsBy(c) && !b.lastResort(e) {
		return false
	}
	hold, ok := b.seatHold(e, w, round)
	if !ok && !b.seatUnstaked(e, w) {
		return false
	}
	b.assign(e, round, seat, c, hold)
	return true
}

// silentSeat fines and replaces a drawn worker that did not commit to a result in time.
func (b *Build) silentSeat(e *Env, a *Attempt) {
	round, seat := a.Round, a.Seat
	b.forfeitSilence(e, a)
	// A kind panel tests whether a result is specific to one kind of machine. Its silent workers are replaced later, when the votes are counted.
	filled := !b.OnKindPanel(a) && b.fillSeat(e, round, seat) // fillSeat may reallocate b.Attempts, so `a` is invalid now
	if !filled && round == RoundFirst && !b.awaitSeats(e) {
		b.conclude(e, TooFew, "a drawn validator fell silent and nobody was left to replace it")
		return
	}
	if round == RoundFirst {
		b.addSeats(e)
	}
	b.advance(e)
}

// forfeitSilence fines a worker that did not answer in time. In a rate pool the fine can depend on the paid run time, and then settle takes it.
func (b *Build) forfeitSilence(e *Env, a *Attempt) {
	if !b.finesByTime(e) {
		b.fineLapse(e, a)
	}
}

// fineLapse fines a worker that did not finish its assignment, and releases the rest of the held stake.
func (b *Build) fineLapse(e *Env, a *Attempt) {
	if a.Round == RoundRecheck { // no stake is held for a recheck
		e.owe(a.Worker, b.lapseFine(e, a))
		return
	}
	fine := min(b.Stake, b.lapseFine(e, a))
	for i := range b.Attempts {
		if &b.Attempts[i] == a {
			b.owes(e, i, due{amount: fine})
		}
	}
	b.post(e, &a.Hold, a.Worker, []due{{to: e.Treasury, amount: fine, purpose: "silence", round: a.Round}})
}

// advance moves the build on after an attempt has changed. It does nothing while a worker of the current round is active.
// Then it waits for the sealed results to be revealed, and once all are, it decides the round.
func (b *Build) advance(e *Env) {
	round, ok := b.deciding()
	if !ok {
		return
	}
	sealed := false
	for _, a := range b.Round(round) {
		if a.Active() {
			return
		}
		sealed = sealed || a.State == AttemptCommitted
	}
	if sealed {
		if b.State == Drawn || b.State == Validating {
			b.State = Unsealing
		}
		return
	}
	switch round {
	case RoundFirst:
		b.decideFirst(e)
	case RoundRecheck:
		b.decideRecheck(e)
	case RoundPanel:
		if b.Contest != nil {
			b.decideContest(e)
			return
		}
		b.decidePanel(e)
	}
}

// deciding returns the build's current round. The bool is false if no round is under way, or the round's seats are not yet assigned.
func (b *Build) deciding() (Round, bool) {
	switch b.State {
	case Drawn, Validating, Unsealing:
		return RoundFirst, !b.awaitsSeats()
	case Recheck:
		return RoundRecheck, true
	case Panel:
		return RoundPanel, b.Panelled
	}
	return 0, false
}

// OpenNow lists the attempts whose sealed results may be decrypted now. The list is empty while any worker of the
// current round is still active.
func (b *Build) OpenNow() []*Attempt {
	round, ok := b.deciding()
	if !ok {
		return nil
	}
	var sealed []*Attempt
	for _, a := range b.Round(round) {
		if a.Active() {
			return nil
		}
		if a.State == AttemptCommitted {
			sealed = append(sealed, a)
		}
	}
	return sealed
}

// opens returns the attempt with the assignment id `lease`. It returns a refusal instead if the attempt's result may not be revealed now.
func (b *Build) opens(lease ID) (*Attempt, Outcome) {
	for _, a := range b.OpenNow() {
		if a.Lease(b.ID) == lease {
			return a, Outcome{}
		}
	}
	if a := b.Attempt(lease); a != nil && (a.State == AttemptOpened || a.State == AttemptMismatched) {
		return nil, Outcome{Code: CodeStale, Detail: "already opened", Subject: lease}
	}
	return nil, Refuse(CodeWrongState, "this assignment's result cannot be revealed now")
}

// Open publishes the result behind a commitment. It refuses a result that does not match the commitment.
func (b *Build) Open(e *Env, m *OpeningOf) Outcome {
	a, out := b.opens(m.Lease)
	if a == nil {
		return out
	}
	if m.Opening.Commitment(e.Cluster, a.Worker, b.ID) != a.Commitment {
		return Refuse(CodeNoMatch, "the revealed result does not match the commitment")
	}
	if what := m.Opening.Unknown(b.Rules); what != "" {
		return Refuse(CodeMalformed, "the revealed result has %s, which the build's rules do not allow", what)
	}
	a.State, a.Opening, a.Lodged = AttemptOpened, m.Opening, nil
	b.advance(e)
	return Outcome{Subject: m.Lease}
}

// Mismatch records that a sealed result does not match its commitment. A threshold of coordinators has signed that finding,
// and the caller has checked the signatures. The worker is slashed, and its result counts as different from all others.
func (b *Build) Mismatch(e *Env, m *Vouched) Outcome {
	a, out := b.opens(m.Lease)
	if a == nil {
		return out
	}
	if a.Commitment != m.Digest {
		return Refuse(CodeNoMatch, "the coordinators signed for a different commitment")
	}
	a.State, a.Lodged = AttemptMismatched, nil
	b.slash(a.Worker)
	b.advance(e)
	return Outcome{Subject: m.Lease}
}

// slash marks a worker's attempt as slashed. The worker loses its stake at the settlement.
func (b *Build) slash(worker ID) {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Worker == worker && a.Round != RoundRecheck && a.State != AttemptSilent && a.State != AttemptLimited {
			a.Slashed = true
			return
		}
	}
}

// parties returns the builder and the validators of the first round, in seat order.
func (b *Build) parties() []*Attempt {
	var out []*Attempt
	for seat := uint32(0); seat <= b.seats()+1; seat++ { // +1: since RulesSecured, an extra validator replaces a builder that hit a limit
		for _, a := range b.Round(RoundFirst) {
			if a.Seat == seat && a.State != AttemptSilent && a.State != AttemptLimited {
				out = append(out, a)
			}
		}
	}
	return out
}

// decideFirst compares the first results. If all are equal, the verdict is Agreed. Otherwise every worker builds again.
func (b *Build) decideFirst(e *Env) {
	parties := b.parties()
	if b.Sampling == SampledOut {
		b.decideUnsampled(e, parties[0])
		return
	}
	if b.unanimous(parties) {
		b.deliver(e, Agreed, parties[0].Result(), "")
		return
	}
	if b.onlyToolsDiffer() {
		b.conclude(e, Unverified, ReasonToolsDiffer)
		return
	}
	if b.Rules.Has(RuleLimitedRunsSetAside) && b.firstLimits(e, parties) {
		return
	}
	if len(parties) > int(b.seats())+1 { // an extra validator means that the builder hit a limit, and a recheck says nothing about that
		b.callPanel(e)
		return
	}
	b.State = Recheck
	for _, a := range parties {
		if a.State == AttemptOpened {
			b.assign(e, RoundRecheck, a.Seat, Candidate{Domain: a.Domain, Worker: a.Worker}, noHold)
		}
	}
	b.advance(e)
}

// decideUnsampled accepts the builder's result unchecked. Since RulesOperated, a run that hit a limit gets validators instead, in a
// pool with prices. Otherwise a builder could claim a timeout, which is never fined, and be paid without building.
func (b *Build) decideUnsampled(e *Env, builder *Attempt) {
	switch {
	case builder.State != AttemptOpened:
		b.conclude(e, Failed, "the builder lodged no opening that matches its commitment")
	case b.Terms.once():
		b.deliver(e, Unsampled, builder.Result(), "the terms ask for one run only: nobody repeated it")
	case builder.limited() && b.Rules.Has(RuleLimitAlwaysValidated) && !e.house():
		b.State, b.Sampling, b.Seal = Committed, Sampled, 0
	default:
		b.deliver(e, Unsampled, builder.Result(), "the beacon did not sample this build: nobody rebuilt it")
	}
}

func (b *Build) unanimous(parties []*Attempt) bool {
	if b.Rules.Has(RuleLimitsDoNotVote) {
		return alike(parties)
	}
	for _, a := range parties {
		if a.State != AttemptOpened || a.Result() != parties[0].Result() {
			return false
		}
	}
	return true
}

// decideRecheck ends the build as NonDeterministic if every worker revealed a recheck that differs from its own first result.
// Since RuleLimitsDoNotVote, a run that hit a limit does not count as differing. In all other cases it calls a panel.
func (b *Build) decideRecheck(e *Env) {
	changed := true
	for _, a := range b.parties() {
		r := b.again(a.Worker)
		if b.Rules.Has(RuleLimitsDoNotVote) {
			changed = changed && b.changes(a)
			continue
		}
		changed = changed && r != nil && a.State == AttemptOpened && r.Result() != a.Result()
	}
	if changed {
		b.deliverBuilders(e, NonDeterministic, b.flaky("building it again gave every machine another result than its own first"))
		return
	}
	b.callPanel(e)
}

// callPanel forms a panel from the next workers in the drawn order. With k validators, the panel has an odd size from 3 to 2k+1. A panel that
// only breaks a tie has 1 or 2 seats. The seats are filled no earlier than PanelGapMillis after the first round's last run started.
func (b *Build) callPanel(e *Env) {
	left := len(b.Names) - int(b.NextName)
	seats := panelOf(b.seats(), left)
	if b.breaksTie(e, left) {
		seats = left
	} else if seats < leastPanel {
		b.noPanel(e)
		return
	}
	b.State, b.PanelSeats = Panel, uint32(seats)
	var last int64
	for _, a := range b.Round(RoundFirst) {
		last = max(last, a.StartedAt)
	}
	b.Deadline = last + e.Params.PanelGapMillis
	if e.Now >= b.Deadline {
		b.seatPanel(e)
	}
}

// noPanel ends a build whose results differ, when too few workers are left for a panel.
func (b *Build) noPanel(e *Env) {
	if b.Contest != nil {
		b.conclude(e, Undecided, "fewer than three of those that were drawn were there")
		return
	}
	if b.deliverMajority(e) {
		return
	}
	if e.house() {
		b.deliverBuilders(e, EnvironmentDependent, "results differ between machines, and too few other machines are left to decide")
		return
	}
	b.conclude(e, Unverified, "results differ, and fewer than three other workers could decide")
}

func (b *Build) seatPanel(e *Env) {
	b.Panelled, b.Deadline = true, 0
	seated := uint32(0)
	for seated < b.PanelSeats && b.fillSeat(e, RoundPanel, seated+1) {
		seated++
	}
	if b.breaksTie(e, int(seated)) {
		b.PanelSeats = seated
		return
	}
	if seated < leastPanel {
		b.dismiss(e)
		b.noPanel(e)
		return
	}
	if seated%2 == 0 { // the size must be odd, so the last seat is released
		a := &b.Attempts[len(b.Attempts)-1]
		a.State = AttemptReleased
		e.release(a.Worker)
		b.void(e, &a.Hold)
		seated--
	}
	b.PanelSeats = seated
}

func (b *Build) dismiss(e *Env) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Active() {
			b.Undefer(e, a)
			a.State = AttemptReleased
			e.release(a.Worker)
		}
	}
}
