package diskbudget

import (
	"cmp"
	"context"
	"slices"
	"time"

	"gavel/cas"
	"gavel/internal/base/uptimehistory"
)

// Amount is a number of blobs and their size in bytes. For an eviction it also counts the removed logs.
type Amount struct{ Blobs, Bytes, Logs int64 }

func (a *Amount) add(bytes int64) { a.Blobs, a.Bytes = a.Blobs+1, a.Bytes+bytes }

// Census breaks a store's blobs down by the reason why they are kept. Each blob is counted once, under the first reason
// that applies.
type Census struct {
	Evidence, Builds, Leased, Evictable Amount
	// Used is the size of the store's directory in bytes, including evidence. Free is the disk's free space.
	Used, Free int64
}

// survey is one listing of a store. It remembers the oldest blobs, so that evictions and sweeps need no listing of their own.
type survey struct {
	Census
	began, trusted  time.Time // another listing before trusted would take more than 1/measureFactor of the time
	written, copies int64     // of the Budget, at the beginning
	listed          int64     // blobs

	oldest []entry   // neither evidence nor of a running build; the oldest first
	until  time.Time // all such blobs that were last used before then are in oldest, or were taken from it
}

// entry is a blob with its last use, in nanoseconds since 1970.
type entry struct {
	sum        [32]byte
	size, used int64
}

// remember adds a blob to s.oldest if it is among the oldest so far. Call sort at the end.
func (s *survey) remember(d cas.Digest, used time.Time) {
	if !used.Before(s.until) {
		return
	}
	s.oldest = append(s.oldest, entry{d.Sum(), d.Size, used.UnixNano()})
	if keep := max(oldestLeast, int(s.listed/changeParts)); len(s.oldest) >= 2*keep {
		s.sort()
		s.oldest, s.until = s.oldest[:keep], time.Unix(0, s.oldest[keep].used)
	}
}

func (s *survey) sort() {
	slices.SortFunc(s.oldest, func(a, b entry) int { return cmp.Compare(a.used, b.used) })
}

// due returns the remembered blobs that were last used before a time.
func (s *survey) due(before time.Time) []entry {
	n, _ := slices.BinarySearchFunc(s.oldest, before, func(e entry, t time.Time) int { return time.Unix(0, e.used).Compare(t) })
	return s.oldest[:n]
}

// costSplit is the Cost of some blobs, split into small blobs in the storage engine and large blobs in files.
type costSplit struct{ small, large int64 }

func (s *costSplit) add(d cas.Digest, cost int64) {
	if d.Size <= smallBytes {
		s.small += cost
	} else {
		s.large += cost
	}
}

// leasesEnded returns a cutoff for eviction: a blob that was last used before this time has lost its lease, which
// protects recently used blobs. The result is zero if leases never end.
//
// A use may be recorded late, by up to UseEvery. The result allows for twice that delay, because a second coordinator
// may add the same delay again.
func (e *Evictor) leasesEnded(needs Needs) time.Time {
	lease := e.Budget.config.Lease()
	if lease == 0 {
		return time.Time{}
	}
	return needs.Known.Add(-lease - needs.Doubt).Add(-2 * UseEvery(lease))
}

// Unleased returns the time before which a blob's last use no longer protects it from eviction, counted back from now.
// The result is zero if that protection (the lease) never ends.
//
// An actual eviction counts back from Needs.Known instead, which may be earlier. So it may still keep such a blob for a
// while.
func (e *Evictor) Unleased() time.Time { return e.leasesEnded(Needs{Known: time.Now()}) }

// survey lists and measures the store, and saves the result in e.last.
//
// A recently used blob is kept anyway. So unless exact is true, survey saves time by not checking whether a proof needs
// such a blob too.
func (e *Evictor) survey(ctx context.Context, needs Needs, exact bool) error {
	b, before, now := e.Budget, e.leasesEnded(needs), time.Now()
	s := &survey{began: now, until: now, written: b.bytesWritten(), copies: b.copies.Load()}
	// Evidence counts against the budget until its lease ends by the clock. Needs.Known stands still while an index is
	// made again, and the index needs room for its copies.
	var all, apart costSplit
	counts := e.Unleased()
	err := e.Store.Each(ctx, func(d cas.Digest, used time.Time) error {
		if uptimehistory.Ahead(used) { // the blob would stay leased until then
			_ = e.Store.SetBack(d) // the next survey tries again
		}
		cost, leased, old := b.Cost(d), !used.Before(before), used.Before(counts)
		all.add(d, cost)
		s.listed++
		switch {
		case (exact || old || !leased) && e.Evidence(d):
			s.Evidence.add(cost)
			if old {
				apart.add(d, cost)
			}
		case needs.Builds[d]:
			s.Builds.add(cost)
		case leased:
			s.Leased.add(cost)
			s.remember(d, used)
		default:
			s.Evictable.add(cost)
			s.remember(d, used)
		}
		return nil
	})
	if err != nil {
		return err
	}
	kept, small, err := e.Rooms(ctx)
	if err == nil {
		err = b.remeasure(ctx, &b.files, &b.engine, &b.logs)
	}
	if err != nil {
		return err
	}
	if small < all.small {
		packed := int64(float64(apart.small) * float64(small) / float64(all.small))
		s.Evidence.Bytes, apart.small = s.Evidence.Bytes-apart.small+packed, packed
	}
	s.sort()
	s.Evidence.Bytes += kept
	b.update(func() {
		b.evidence, b.evictable, s.Used = kept+apart.small+apart.large, s.Evictable.Bytes, b.total()+b.writing
	})
	s.trusted, e.last = time.Now().Add(measureFactor*time.Since(now)), s
	return nil
}

// changedSinceSurvey reports whether the store should be listed again. That is so if blobs were copied in since the
// last listing, or if the bytes written since then reach 1/changeParts of the store. The argument `more` is added to
// these bytes.
func (e *Evictor) changedSinceSurvey(more int64) bool {
	s := e.last
	return s == nil || e.Budget.copies.Load() != s.copies || e.Budget.bytesWritten()-s.written+more >= s.Used/changeParts
}

// surveyIfStale surveys the store if the figures of the last survey may be far off.
func (e *Evictor) surveyIfStale(ctx context.Context) error {
	e.turn.Lock()
	b := e.Budget
	// Only a survey shows that leases have ended.
	due := e.changedSinceSurvey(0) || time.Since(e.last.began) >= surveyEvery ||
		time.Since(e.last.began) >= UseEvery(b.config.Lease()) && b.Staying() > b.config.Bytes*watchedPercent/100
	e.turn.Unlock()
	if !due {
		return nil
	}
	_, err := e.Census(ctx)
	return err
}

// Census measures the store, and breaks its blobs down by the reason why they are kept.
func (e *Evictor) Census(ctx context.Context) (Census, error) {
	e.turn.Lock()
	defer e.turn.Unlock()
	needs, err := e.renewLeases(ctx)
	if err == nil {
		err = e.survey(ctx, needs, true)
	}
	if err != nil {
		return Census{}, err
	}
	e.last.Free = e.Budget.disk().free
	return e.last.Census, nil
}
