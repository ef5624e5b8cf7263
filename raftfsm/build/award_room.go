package build

import "slices"

// A builder is free only if the build fits beside the worker's other assignments (RuleMachineSizes). A validator is never
// skipped for that reason, because colluders could then choose validators by keeping the others busy.

// RunsOn reports whether a worker has an assignment of the build that takes a slot.
func (b *Build) RunsOn(worker ID) bool {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Worker == worker && a.Active() && !a.Deferred {
			return true
		}
	}
	return false
}

// FitsNow reports whether the build's need fits on a worker's machine beside the needs of its other assignments. A need
// that is larger than the machine fits if the machine has no other one.
//
// Once the build is overdue, builds that were submitted after it do not count. So small builds cannot starve a large one.
func (b *Build) FitsNow(e *Env, worker ID) bool {
	own := needOf(b.Rules, &b.Terms)
	if own == (Need{}) {
		return true
	}
	overdue := e.Now >= b.overdueAt()
	var used Need
	for _, other := range e.BuildsOf(worker) {
		if other.ID != b.ID && other.RunsOn(worker) && !(overdue && other.Sequence > b.Sequence) {
			n := other.Terms.Size.Need()
			used.CPUMillis += n.CPUMillis
			used.MemoryBytes += n.MemoryBytes
		}
	}
	var together Need
	if own.CPUMillis > 0 && used.CPUMillis > 0 {
		together.CPUMillis = own.CPUMillis + used.CPUMillis
	}
	if own.MemoryBytes > 0 && used.MemoryBytes > 0 {
		together.MemoryBytes = own.MemoryBytes + used.MemoryBytes
	}
	return e.Sandbox(worker).Room.Holds(together)
}

// canBegin reports whether a worker takes work, has a free slot, and has room for the build now.
func (b *Build) canBegin(e *Env, w *Worker) bool { return w.Idle() && b.FitsNow(e, w.ID) }

// awaitsLargeMachine reports whether one of the eligible workers is large enough and may still build. A private pool
// then gives the build to no smaller machine.
func (b *Build) awaitsLargeMachine(e *Env, eligible []Candidate) bool {
	return needOf(b.Rules, &b.Terms) != Need{} && slices.ContainsFunc(eligible, func(c Candidate) bool {
		return b.holdsNeed(e, c.Worker) && !b.tried(c.Worker) && !e.suspended(c.Worker)
	})
}

// WithRoom returns the waiting builds without those that no eligible worker has room for now. An auction or a draw for
// such a build would end without a builder. It may change the given list.
func WithRoom(e *Env, waiting []*Build) []*Build {
	lacking := map[kind]bool{} // the first build of a kind answers for those behind it
	return slices.DeleteFunc(waiting, func(b *Build) bool {
		if needOf(b.Rules, &b.Terms) == (Need{}) || len(b.Attempts) > 0 {
			return false
		}
		k := kindOf(b)
		if _, known := lacking[k]; !known {
			lacking[k] = b.lacksRoom(e)
		}
		return lacking[k]
	})
}

func (b *Build) lacksRoom(e *Env) bool {
	f := e.kindField(b)
	large := b.awaitsLargeMachine(e, f.Eligible)
	return f.ok && !slices.ContainsFunc(f.Eligible, func(c Candidate) bool {
		w := e.Peek(c.Worker)
		return w.Serves(b.Requester) && b.canBegin(e, w) && (!large || b.holdsNeed(e, w.ID))
	})
}
