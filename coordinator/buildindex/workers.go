package buildindex

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Worker summarises a worker's builds in the transparency log. The record stays after the worker has left the farm.
type Worker struct {
	ID build.ID // not encoded
	// Name, Operator and Pool are taken from the worker's last build.
	Name, Operator, Pool string
	// Builds counts the builds in which the worker took part. Convicted and Outvoted count the builds that rejected its
	// result in those ways. Refuted counts its results that a later challenge refuted.
	Builds, Convicted, Outvoted, Refuted uint64
	// Lost is the total that the worker paid in builds that rejected its result.
	Lost escrow.Credits
	// Earned is the total that builds paid the worker. Fined is the total that the worker paid in them.
	Earned, Fined escrow.Credits
	LastMillis    int64
	// Rejections lists the most recent builds that rejected the worker's result, the newest first.
	Rejections []Rejection

	first, last uint64 // items of the log
}

// Rejection is a build that rejected a worker's result.
type Rejection struct {
	Build      build.ID
	WallMillis int64
	How        string // Convicted, Outvoted or Refuted
	Lost       escrow.Credits
}

// How a worker's result was rejected.
const (
	Convicted = "convicted"
	Outvoted  = "outvoted"
	Refuted   = "refuted"
)

// Date returns when the build settled.
func (r Rejection) Date() time.Time { return time.UnixMilli(r.WallMillis) }

// Last returns the time at which the worker's last build settled.
func (w *Worker) Last() time.Time { return time.UnixMilli(w.LastMillis) }

// Code implements wire.Record.
func (w *Worker) Code(c *wire.Coder) {
	for _, text := range []*string{&w.Name, &w.Operator, &w.Pool} {
		c.String(text, math.MaxUint16)
	}
	for _, n := range []*uint64{&w.Builds, &w.Convicted, &w.Outvoted, &w.Refuted, &w.first, &w.last} {
		c.U64(n)
	}
	c.I64((*int64)(&w.Lost))
	c.I64((*int64)(&w.Earned))
	c.I64((*int64)(&w.Fined))
	c.I64(&w.LastMillis)
	wire.List(c, &w.Rejections, maxRejections, func(c *wire.Coder, r *Rejection) {
		c.Bytes32(&r.Build)
		c.I64(&r.WallMillis)
		c.String(&r.How, math.MaxUint8)
		c.I64((*int64)(&r.Lost))
	})
}

func keyOfWorker(id build.ID) []byte { return append([]byte{workerKey}, id[:]...) }

// Worker returns the record of a worker. It has only the id if the index has no build of that worker.
func (x *Index) Worker(id build.ID) (*Worker, error) {
	w := &Worker{ID: id}
	if found, err := x.get(keyOfWorker(id), w); !found {
		return &Worker{ID: id}, err
	}
	return w, nil
}

// Workers returns all records. The worker with the newest build comes first.
func (x *Index) Workers(ctx context.Context) (all []*Worker, _ error) {
	err := x.scan(ctx, []byte{workerKey}, func(key, value []byte) {
		if w := new(Worker); wire.Decode(value, w) == nil {
			copy(w.ID[:], key[1:])
			all = append(all, w)
		}
	})
	slices.SortStableFunc(all, func(a, b *Worker) int { return cmp.Compare(b.last, a.last) })
	return all, err
}

// worker returns a worker's record for the current batch to modify and write.
func (c *counts) worker(id build.ID) (w *Worker, err error) {
	if w = c.workers[id]; w == nil {
		w, err = c.Worker(id)
		c.workers[id] = w
	}
	return w, err
}

// addRuns counts a build for each of its workers.
func (c *counts) addRuns(item uint64, t *build.Transcript, view *gavelv1.Build) error {
	trust, rejected := display.Rejected(view, -1)
	for _, run := range view.Attempts {
		w, err := c.worker(build.ID(run.WorkerId))
		if err != nil {
			return err
		}
		if w.Builds == 0 {
			w.first = item
		} else if w.last == item { // it has built this one twice
			continue
		}
		w.Name, w.Operator, w.Pool = run.Worker, run.Operator, view.Pool
		w.Builds, w.LastMillis, w.last = w.Builds+1, t.WallMillis, item
		for _, paid := range t.Build.Transfers {
			if paid.To == w.ID {
				w.Earned += paid.Amount
			} else if paid.From == w.ID {
				w.Fined += paid.Amount
			}
		}
		switch {
		case !slices.Contains(rejected, run.Worker):
		case trust == display.ForgerCaught:
			w.Convicted++
			w.reject(t, Convicted)
		default:
			w.Outvoted++
			w.reject(t, Outvoted)
		}
	}
	return nil
}

// addRefuted counts a successful challenge against each worker that agreed with the refuted result. Those workers took
// no part in the challenge itself.
func (c *counts) addRefuted(challenge *build.Build) error {
	if challenge.Contest == nil || challenge.Verdict != build.Refuted {
		return nil
	}
	old, err := c.Farm.SettledBuild(challenge.Contest.Build)
	if err != nil || old == nil {
		return err
	}
	for _, i := range old.Build.Agreeing() {
		w, err := c.worker(old.Build.Attempts[i].Worker)
		if err != nil {
			return err
		}
		w.Refuted++
		w.reject(old, Refuted)
	}
	return nil
}

func (w *Worker) reject(t *build.Transcript, how string) {
	r := Rejection{Build: t.Build.ID, WallMillis: t.WallMillis, How: how}
	for _, paid := range t.Build.Transfers {
		if paid.From == w.ID {
			r.Lost += paid.Amount
		}
	}
	w.Lost += r.Lost
	w.Rejections = append([]Rejection{r}, w.Rejections[:min(len(w.Rejections), maxRejections-1)]...)
}
