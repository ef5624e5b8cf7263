package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// This file has what a build does about workers that have gone, under RuleAttendance. A gone worker is drawn as
// if it were there, and its silence costs what any silence costs. The build only need not wait for that.

// GiveUpOn ends one assignment, or upload in a private pool, of a worker that is lost, as if its time had run out. It
// returns false if there is none, or if only gone workers could take it over: the worker may still come back.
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

// replaceable says that a worker who is there can take an assignment over.
func (b *Build) replaceable(e *Env, a *Attempt, there func(ID) bool) bool {
	switch {
	case a.Round == RoundRecheck || b.OnKindPanel(a):
		return false
	case a.Seat == 0:
		return e.kindField(b).ok && slices.ContainsFunc(b.Eligible, func(c Candidate) bool { return !b.tried(c.Worker) })
	}
	return slices.ContainsFunc(b.Names[b.NextName:], func(c Candidate) bool { return there(c.Worker) }) || len(b.newcomers(e, a.Round, a)) > 0
}

func (b *Build) tried(worker ID) bool {
	return slices.ContainsFunc(b.Attempts, func(a Attempt) bool { return a.Worker == worker })
}

// newcomers are the workers of a private pool that were not eligible when the build began, and could validate it
// now. Their domains have no part in the build, unless in the attempt that ends.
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
		_, eligible := b.eligible(w.ID)
		return eligible
	})).Eligible
}

// nameNewcomer adds a drawn newcomer to a permutation that is used up. A long build would otherwise fail in a pool
// whose machines are replaced while it runs.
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

// Involves says that a build has a worker on record, or may still draw it.
func (b *Build) Involves(worker ID) bool {
	_, eligible := b.eligible(worker)
	return eligible || b.Allotted == worker || b.Terms.Builder == worker || slices.Contains(b.Named(), worker)
}

// Involves says that a market may still pay, fine or lease a worker.
func (m *Market) Involves(worker ID) bool {
	p := &m.Epoch
	_, asked := findAsk(p.Asks, worker)
	return asked && p.State >= EpochOpening || p.SealedBy(worker) || p.late(worker) >= 0 ||
		slices.ContainsFunc(m.Leases, func(r Reservation) bool { return r.Worker == worker || r.Holder == worker })
}
