package audittest

import (
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// NewUnbonding returns a world without builds in which a worker has begun to withdraw stake, and that worker.
func NewUnbonding(rules build.Rules, takes time.Duration) (*World, raftfsm.ID, error) {
	w, err := begin(Options{unbondMillis: takes.Milliseconds()}, 3)
	if err != nil {
		return nil, raftfsm.ID{}, err
	}
	w.switchTo(rules)
	w.register()
	k := w.workers[0]
	return w, k.ID, build.Failure(w.send(w.command(k.Party, build.TypeStake, &build.Stake{Amount: -credit}))[0])
}

// State returns the farm state after the last entry.
func (w *World) State() *raftfsm.State { return w.state() }

// Send applies one entry.
func (w *World) Send(commands ...build.Command) []build.Outcome { return w.send(commands...) }

// SetClock sets the wall clock, which the next tick writes. Farm time stands still meanwhile.
func (w *World) SetClock(t time.Time) { w.clock = t.UnixMilli() }
