package farmclock

import (
	"iter"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// duty is something that a worker must do in time, or be fined.
type duty struct {
	worker  build.ID
	subject build.ID // the build, or the commitment to a sealed bid or ask
	attempt int      // the index of an assignment in its build
	upload  bool
}

// finedDuties yields the open duties of all workers, each with the farm time at which its fine begins. Private pools have
// no fines.
func finedDuties(s *raftfsm.State) iter.Seq2[duty, int64] {
	return func(yield func(duty, int64) bool) {
		more := true
		add := func(d duty, until int64) { more = more && yield(d, until) }
		p := &s.Genesis().Params
		for _, b := range s.Live() {
			if pool, ok := s.Pool(b.Terms.Pool); ok && pool.Lane != build.LaneHouse {
				addBuildDuties(b, p, add)
			}
		}
		for _, pool := range s.Pools() {
			if m, ok := s.Market(pool.Name); ok {
				addAskDuties(&m.Epoch, p, add)
			}
		}
	}
}

func addBuildDuties(b *build.Build, p *build.Params, add func(duty, int64)) {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if upload := b.State.Delivering() && i == int(b.Uploader); upload || a.Active() && !a.Deferred {
			add(duty{worker: a.Worker, subject: b.ID, attempt: i, upload: upload}, min(a.LeaseUntil, a.BoundUntil))
		}
	}
	if b.State != build.Revealing || b.RevealsDone {
		return
	}
	for i := range b.Bids {
		if bid := &b.Bids[i]; !bid.Revealed {
			add(duty{worker: bid.Worker, subject: bid.Commitment}, b.Deadline-p.RevealMillis+build.RevealWaitMillis)
		}
	}
}

func addAskDuties(e *build.Epoch, p *build.Params, add func(duty, int64)) {
	for i := range e.Late {
		add(duty{worker: e.Late[i].Worker, subject: e.Late[i].Commitment}, e.Late[i].Until)
	}
	if e.State != build.EpochOpening {
		return
	}
	for i := range e.Asks {
		if a := &e.Asks[i]; !a.Opened {
			add(duty{worker: a.Worker, subject: a.Commitment}, max(e.Deadline, e.OpenedAt+p.RevealMillis))
		}
	}
}

// longestDuty returns the most farm time that a silent worker has for a duty, in milliseconds.
func longestDuty(s *raftfsm.State) int64 {
	return max(s.LeaseMillis(), s.Genesis().Params.RevealMillis)
}
