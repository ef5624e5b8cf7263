package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// Silence may pass, because a host can stand still for a while. So a build does not end while a worker that was merely
// silent can still do the work (RuleSilentTriedAgain). docs/spec/PROTOCOL.md, 7.12, has the reasons.

const (
	// maxTries is the maximum number of assignments that one worker can get for the same build, if it is retried after
	// falling silent.
	maxTries = 3
	// seatWaitMillis is how long a build waits for an absent worker to fill an empty validator seat. The builder's stake
	// stays locked during that time.
	seatWaitMillis = 120_000
)

// mayRetry reports whether a worker may get another assignment for the build. Under RuleSilentTriedAgain it may if it
// has not given one up, and has had fewer than maxTries. Under older rules it never may.
func (b *Build) mayRetry(worker ID) bool {
	tries := 0
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Worker == worker {
			tries++
			if a.GaveUp {
				return false
			}
		}
	}
	return b.Rules.Has(RuleSilentTriedAgain) && tries < maxTries
}

// leftOutBuilders returns the workers that may not become the builder, because they have already tried the build. If
// every eligible worker has tried it, the workers that may be retried are not excluded.
func (b *Build) leftOutBuilders() map[ID]bool {
	out := map[ID]bool{}
	for i := range b.Attempts {
		out[b.Attempts[i].Worker] = true
	}
	if !slices.ContainsFunc(b.Eligible, func(c Candidate) bool { return !out[c.Worker] }) {
		for _, c := range b.Eligible {
			out[c.Worker] = !b.mayRetry(c.Worker)
		}
	}
	return out
}

// bidderWasSilent reports whether an auction without a winner is worth repeating. It is if a bidder that may be retried
// has won and then fallen silent, or was skipped because it is absent.
func (b *Build) bidderWasSilent(e *Env) bool {
	return slices.ContainsFunc(b.Bids, func(bid Bid) bool {
		w := e.Peek(bid.Worker)
		return w != nil && (bid.Defaulted || bid.Revealed && bid.Skipped && w.Absent) && b.mayRetry(bid.Worker)
	})
}

// awaitSeats fills the empty validator seats of the first round after the drawn order is used up, by retrying silent
// workers. If too many seats stay empty, it sets a deadline at which it is called again. It returns false if the build
// can no longer get enough validators. It also returns false before RuleSilentTriedAgain, and once a result has been
// revealed.
func (b *Build) awaitSeats(e *Env) bool {
	// Nobody is tried again once a result is open, because that worker could copy the result.
	open := func(a Attempt) bool { return a.State == AttemptOpened || a.State == AttemptMismatched }
	if !b.Rules.Has(RuleSilentTriedAgain) || slices.ContainsFunc(b.Attempts, open) {
		return false
	}
	b.Deadline = 0
	empty := -b.spareSeats()
	for seat := uint32(1); seat <= b.seats(); seat++ {
		held := func(a Attempt) bool { return a.Seat == seat && a.State != AttemptSilent }
		if !slices.ContainsFunc(b.Attempts, held) && !b.fillSeat(e, RoundFirst, seat) && !b.reseat(e, seat) {
			empty++
		}
	}
	if empty <= 0 {
		return true
	}
	absent := slices.DeleteFunc(b.spareNames(), func(c Candidate) bool { w := e.Peek(c.Worker); return w == nil || !w.Absent })
	until := b.lastSilence() + seatWaitMillis
	if len(absent) < empty || e.Now >= until {
		return false
	}
	b.Deadline = min(until, e.Now+e.Params.RetryMillis)
	return true
}

// awaitsSeats reports whether the build is waiting to fill an empty validator seat of the first round. No result may be
// revealed during that time.
func (b *Build) awaitsSeats() bool { return b.Rules.Has(RuleSilentTriedAgain) && b.Deadline > 0 }

// spareNames returns the drawn workers that may be retried for an empty validator seat. Each appears once, in the drawn
// order.
func (b *Build) spareNames() (spare []Candidate) {
	if len(b.Names) >= MaxWorkers {
		return nil
	}
	taken, seen := map[string]bool{}, map[ID]bool{}
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State != AttemptSilent {
			taken[a.Domain] = true
		}
	}
	for _, c := range b.Names {
		if !taken[c.Domain] && !seen[c.Worker] && b.mayRetry(c.Worker) {
			spare = append(spare, c)
		}
		seen[c.Worker] = true
	}
	return spare
}

// reseat gives an empty validator seat to the first drawn worker that may be retried and can take it. It appends that
// worker to the drawn order.
func (b *Build) reseat(e *Env, seat uint32) bool {
	for _, c := range b.spareNames() {
		if b.trySeat(e, RoundFirst, seat, c) {
			b.Names = append(slices.Clone(b.Names), c) // a list is replaced and never changed
			b.NextName++
			b.noteAsked()
			return true
		}
	}
	return false
}

// lastSilence returns the farm time at which a worker of this build last timed out, or at which the builder committed
// if that is later. A build that lacks a validator waits for one for a limited time, which is counted from this moment.
func (b *Build) lastSilence() int64 {
	at := b.Builder().CommittedAt
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == AttemptSilent {
			at = max(at, a.LeaseUntil)
		}
	}
	return at
}

// seatRound returns a number that makes the id of the transfer that locks a validator's stake unique. A transfer id may
// be used only once, but a worker can become a validator of the same build several times. So the number combines the
// round with a count of the worker's earlier turns as validator. The argument `before` lists the build's earlier
// attempts.
func seatRound(before []Attempt, worker ID, round Round) uint64 {
	id := uint64(round)
	for i := range before {
		if a := &before[i]; round == RoundFirst && a.Worker == worker && a.Seat > 0 {
			id += 1 << 32
		}
	}
	return id
}

// Interrupted reports whether a build has ended without a result because workers were silent. The same build may
// succeed when they are back. Interrupted works under all versions of the rules, and is computed from the build, not
// stored in the farm state.
func (b *Build) Interrupted() bool {
	switch {
	case b.Verdict == TooFew: // not if each validator that left its seat gave up
		left := slices.DeleteFunc(slices.Clone(b.Attempts), func(a Attempt) bool { return a.Seat == 0 || a.State != AttemptSilent })
		return len(left) == 0 || slices.ContainsFunc(left, func(a Attempt) bool { return !a.GaveUp })
	case b.Verdict != Failed && b.Verdict != NoBids || b.Stranded():
		return false
	case b.Delivered != ID{}: // a result that was paid for is not bought again
		return b.Payment == 0 && b.Attempts[b.Uploader].LeaseUntil <= b.VerdictAt
	case b.Builder() != nil:
		return false
	}
	// Older rules do not record who gave up. Such a worker's successor was assigned while its own time still ran.
	for i := range b.Attempts {
		a, ended := &b.Attempts[i], b.VerdictAt
		if i+1 < len(b.Attempts) {
			ended = b.Attempts[i+1].AssignedAt
		}
		if !a.GaveUp && a.LeaseUntil <= ended {
			return true
		}
	}
	return false
}

// MayPass reports whether a refusal with the given code may be only temporary for a submission with these terms. That
// is so if the cause is a lack of workers, which may still join or come back.
func (t *Terms) MayPass(refusal Code) bool {
	return refusal == CodeTooFew || refusal == CodePlatform && t.Platform == PlatformHost && t.Kind == ""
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

// A worker has gone if it has said goodbye or missed a roll call (RuleAttendance). A gone worker is drawn as
// if it were there, and its silence costs what any silence costs. The build only need not wait for that.

// GiveUpOn stops waiting for a worker, and ends its assignment as if the time had run out. The callback `lost` selects
// the workers to give up on, and one call ends at most one assignment. In a private pool, the worker's upload of the
// result can be ended too. The result is true if something was ended.
//
// An assignment is kept if no other worker could take it over, because its worker may still come back. Workers for
// which the callback `gone` returns true cannot take over.
func (b *Build) GiveUpOn(e *Env, lost, gone func(worker ID) bool) bool {
	there := func(worker ID) bool { w := e.Peek(worker); return w != nil && !w.Absent && !gone(worker) }
	if b.State.Delivering() {
		next := func(i int) bool { return !b.Attempts[i].UploadTried && there(b.Attempts[i].Worker) }
		if !e.house() || !b.Rules.Has(RuleAttendance) || !lost(b.Attempts[b.Uploader].Worker) || !slices.ContainsFunc(b.holders(), next) {
			return false
		}
		b.nextUploader(e)
		return true
	}
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Active() && lost(a.Worker) && b.replaceable(e, a, there) {
			b.lapse(e, a)
			return true
		}
	}
	return false
}

// replaceable reports whether another worker could take over the assignment a. For a validator or panel member, the
// callback `there` says which of the drawn workers are present. For the builder, it suffices that the pool can still
// serve the build, and that an eligible worker has not tried it. A member of a small panel needs no successor if a
// majority can decide without it.
func (b *Build) replaceable(e *Env, a *Attempt, there func(ID) bool) bool {
	switch {
	case a.Round == RoundRecheck || b.OnKindPanel(a):
		return false
	case a.Round == RoundPanel && b.PanelSeats < leastPanel && b.repeatedDissent(e):
		return true
	case a.Seat == 0:
		return e.kindField(b).ok && slices.ContainsFunc(b.Eligible, func(c Candidate) bool { return !b.tried(c.Worker) })
	}
	return slices.ContainsFunc(b.Names[b.NextName:], func(c Candidate) bool { return there(c.Worker) }) || len(b.newcomers(e, a.Round, a)) > 0
}

func (b *Build) tried(worker ID) bool {
	return slices.ContainsFunc(b.Attempts, func(a Attempt) bool { return a.Worker == worker })
}

// newcomers returns the workers of a private pool that could validate the build now, but were not eligible when it
// began. There are none before RuleNewcomersValidate, and none for the panel that judges a dispute.
//
// A worker is left out if its independent party (its operator or machine) already takes part in the build. That check
// ignores the attempt given in the argument `ends`, which is about to end.
func (b *Build) newcomers(e *Env, round Round, ends *Attempt) []Candidate {
	if !b.Rules.Has(RuleNewcomersValidate) || !e.house() || round != RoundFirst || len(b.Names) >= MaxWorkers {
		return nil
	}
	taken := map[string]bool{}
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a != ends && a.State != AttemptSilent {
			taken[a.Domain] = true
		}
	}
	return e.fieldOf(slices.DeleteFunc(slices.Clone(e.Workers()), func(w *Worker) bool {
		if !e.takesWork(w) || !e.fits(w, &b.Terms, b.Operator) || e.suspended(w.ID) || taken[w.DomainIn(e.Pool)] || b.tried(w.ID) || b.changedMachine(e, w) {
			return true
		}
		_, eligible := domainAmong(b.Eligible, w.ID)
		return eligible
	})).Eligible
}

// nameNewcomer appends one more worker to b.Names, the random order from which validators are taken, after that list
// has run out. The worker is drawn among those that became eligible after the build began. The result is false if there
// is none.
//
// Without this, a long build would fail in a pool whose machines are replaced while it runs.
func (b *Build) nameNewcomer(e *Env, round Round) bool {
	all := b.newcomers(e, round, nil)
	if len(all) == 0 {
		return false
	}
	seats, _ := b.Draw(PurposeSeats)
	seed := wire.NewHasher("newcomers").Var(seats.Signature[:]).Sum()
	b.Names = append(slices.Clone(b.Names), draw.Domains(seed, all)[0]) // a list is replaced and never changed
	return true
}

// Involves reports whether a worker appears in the build's record, or may still be drawn for the build.
func (b *Build) Involves(worker ID) bool {
	_, eligible := domainAmong(b.Eligible, worker)
	return eligible || b.Allotted == worker || b.Terms.Builder == worker || slices.Contains(b.Named(), worker)
}

// Involves reports whether the market may still pay, fine or lease a worker.
func (m *Market) Involves(worker ID) bool {
	p := &m.Epoch
	_, asked := findAsk(p.Asks, worker)
	return asked && p.State >= EpochOpening || p.SealedBy(worker) || p.lateIndex(worker) >= 0 ||
		slices.ContainsFunc(m.Leases, func(r Reservation) bool { return r.Worker == worker || r.Holder == worker })
}
