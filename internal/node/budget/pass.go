package budget

import (
	"context"
	"errors"
	"maps"
	"math"
	"math/bits"
	"slices"
	"time"

	"gavel/cas"
)

// Amount counts blobs, and the room that they take.
type Amount struct{ Blobs, Bytes int64 }

func (a *Amount) add(bytes int64) { a.Blobs, a.Bytes = a.Blobs+1, a.Bytes+bytes }

// Census says why the blobs of a store stay. Each counts for the first reason that holds.
type Census struct {
	Evidence, Builds, Leased, Evictable Amount
	// Used is what the directory takes, with its evidence, and Free what the disk has left.
	Used, Free int64
}

// survey is one look at a store. Its memory does not grow with the store.
type survey struct {
	*Evictor
	needs  Needs
	before time.Time // the leases of blobs with no recorded use since then have ended
	Census
	byAge map[int64]int64 // evictable bytes
}

// survey lists the store. Unless exact, leased blobs are not asked for other reasons, which is faster.
func (e *Evictor) survey(ctx context.Context, exact bool) (*survey, error) {
	needs, err := e.renew(ctx)
	if err != nil {
		return nil, err
	}
	lease := e.Budget.config.Lease
	s := &survey{Evictor: e, needs: needs, before: needs.Known.Add(-lease).Add(-UseEvery(lease)), byAge: map[int64]int64{}}
	var all, apart split // evidence counts against the budget until its lease ends
	err = e.Store.Each(ctx, func(d cas.Digest, used time.Time) error {
		cost, leased := e.Budget.Cost(d), !used.Before(s.before)
		all.add(d, cost)
		switch {
		case (exact || !leased) && e.Evidence(d):
			if s.Census.Evidence.add(cost); !leased {
				apart.add(d, cost)
			}
		case needs.Builds[d]:
			s.Builds.add(cost)
		case leased:
			s.Leased.add(cost)
		default:
			s.Evictable.add(cost)
			s.byAge[s.age(used)] += cost
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	kept, small, err := e.Rooms(ctx)
	if err != nil {
		return nil, err
	}
	if small < all.small {
		packed := int64(float64(apart.small) * float64(small) / float64(all.small))
		s.Census.Evidence.Bytes, apart.small = s.Census.Evidence.Bytes-apart.small+packed, packed
	}
	s.Census.Evidence.Bytes += kept
	e.Budget.update(func() { e.Budget.evidence = kept + apart.small + apart.large })
	return s, e.Budget.remeasure(ctx)
}

// split is the cost of some blobs: of those in the engine, and of the files.
type split struct{ small, large int64 }

func (s *split) add(d cas.Digest, cost int64) {
	if d.Size <= smallBytes {
		s.small += cost
	} else {
		s.large += cost
	}
}

// age returns for how many milliseconds a lease has been over, rounded down to ageBits.
func (s *survey) age(used time.Time) int64 {
	age := s.before.Sub(used).Milliseconds()
	cut := max(0, bits.Len64(uint64(age))-ageBits)
	return age >> cut << cut
}

// Census measures the store and says why its blobs stay.
func (e *Evictor) Census(ctx context.Context) (Census, error) {
	e.turn.Lock()
	defer e.turn.Unlock()
	s, err := e.survey(ctx, true)
	if err != nil {
		return Census{}, err
	}
	b := e.Budget
	s.Free = b.disk().free
	b.mu.Lock()
	defer b.mu.Unlock()
	s.Used = b.used + b.writing
	return s.Census, nil
}

// Collect evicts now what would be evicted soon, or with all every blob that may go.
func (e *Evictor) Collect(ctx context.Context, all bool) (Amount, error) {
	freed, _, err := e.pass(ctx, 0, all)
	return freed, err
}

// pass evicts until the store is at its low mark, and a write of wanted bytes fits. dry says that no more may go.
func (e *Evictor) pass(ctx context.Context, wanted int64, all bool) (freed Amount, dry bool, err error) {
	e.turn.Lock()
	defer e.turn.Unlock()
	s, err := e.survey(ctx, false)
	if err != nil {
		return freed, false, err
	}
	goal := e.Budget.excess(lowPercent, 3)
	// Nothing goes for a write that will not fit anyway.
	if needed := e.Budget.excess(100, 1) + wanted; wanted > 0 && needed <= s.Evictable.Bytes {
		goal = max(goal, needed)
	}
	if all {
		goal = math.MaxInt64
	}
	if goal > 0 && (s.Evictable.Blobs > 0 || !e.tidy) {
		freed, err = s.evict(ctx, goal)
	}
	return freed, goal >= s.Evictable.Bytes || s.Evictable.Blobs == 0, err
}

// youngest returns the lowest age that must go to free goal bytes, and how many bytes of that age.
func (s *survey) youngest(goal int64) (age, bytes int64) {
	for _, age = range slices.Backward(slices.Sorted(maps.Keys(s.byAge))) {
		if s.byAge[age] >= goal {
			return age, goal
		}
		goal -= s.byAge[age]
	}
	return 0, math.MaxInt64
}

// evict removes the oldest evictable blobs, which take goal bytes together.
func (s *survey) evict(ctx context.Context, goal int64) (freed Amount, err error) {
	var batch []cas.Digest
	var newest time.Time
	var failed error // the pass goes on, because the next batch may free the room that this one lacked
	small := !s.tidy
	flush := func() {
		// A blob that was used since it was listed has a new lease, and stays.
		gone, err := s.Store.Evict(ctx, batch, s.before)
		batch = nil
		if len(gone) > 0 {
			bytes := s.Budget.Cost(gone...)
			freed.Blobs, freed.Bytes = freed.Blobs+int64(len(gone)), freed.Bytes+bytes
			small = small || slices.ContainsFunc(gone, func(d cas.Digest) bool { return d.Size <= smallBytes })
			s.blobs.Add(int64(len(gone)))
			s.bytes.Add(bytes)
			s.horizon.Store(max(s.horizon.Load(), newest.UnixMilli()))
			s.Budget.update(func() { s.Budget.used -= bytes })
		}
		if failed == nil {
			failed = err
		}
	}
	youngest, left := s.youngest(goal)
	err = s.Store.Each(ctx, func(d cas.Digest, used time.Time) error {
		age := s.age(used)
		if !used.Before(s.before) || age < youngest || age == youngest && left <= 0 || s.needs.Builds[d] || s.Evictor.Evidence(d) {
			return nil
		}
		if age == youngest {
			left -= s.Budget.Cost(d)
		}
		if used.After(newest) {
			newest = used
		}
		if batch = append(batch, d); len(batch) == evictBatch {
			flush()
		}
		return nil
	})
	flush()
	untidy := s.Tidy(ctx, s.before, small)
	s.tidy = untidy == nil
	return freed, errors.Join(err, failed, untidy, s.Budget.remeasure(ctx))
}
