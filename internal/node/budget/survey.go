package budget

import (
	"cmp"
	"context"
	"slices"
	"time"

	"gavel/cas"
	"gavel/internal/base/uptime"
)

// Amount counts blobs, and the room that they take. An eviction counts the logs that it removes too.
type Amount struct{ Blobs, Bytes, Logs int64 }

func (a *Amount) add(bytes int64) { a.Blobs, a.Bytes = a.Blobs+1, a.Bytes+bytes }

// Census says why the blobs of a store stay. Each counts for the first reason that holds.
type Census struct {
	Evidence, Builds, Leased, Evictable Amount
	// Used is what the directory takes, with its evidence, and Free what the disk has left.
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

// split is the cost of some blobs: of those in the engine, and of the files.
type split struct{ small, large int64 }

func (s *split) add(d cas.Digest, cost int64) {
	if d.Size <= smallBytes {
		s.small += cost
	} else {
		s.large += cost
	}
}

// leasesEnded returns the time since which a blob needs a recorded use to be leased. A use is recorded late, and
// another coordinator may report it as late again.
func (e *Evictor) leasesEnded(needs Needs) time.Time {
	lease := e.Budget.config.Lease()
	if lease == 0 {
		return time.Time{}
	}
	return needs.Known.Add(-lease - needs.Doubt).Add(-2 * UseEvery(lease))
}

// Unleased returns the newest last use that gives no lease now. Such a blob cannot be evicted until Needs.Known has
// passed the present. The result is zero if leases never end.
func (e *Evictor) Unleased() time.Time { return e.leasesEnded(Needs{Known: time.Now()}) }

// survey lists and measures the store, and sets e.last. Unless exact, leased blobs are not asked for other reasons,
// which is faster.
func (e *Evictor) survey(ctx context.Context, needs Needs, exact bool) error {
	b, before, now := e.Budget, e.leasesEnded(needs), time.Now()
	s := &survey{began: now, until: now, written: b.writes(), copies: b.copies.Load()}
	// Evidence counts against the budget until its lease ends by the clock. Needs.Known stands still while an index is
	// made again, and the index needs room for its copies.
	var all, apart split
	counts := e.Unleased()
	err := e.Store.Each(ctx, func(d cas.Digest, used time.Time) error {
		if uptime.Ahead(used) { // the blob would stay leased until then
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

// changed reports whether the writes since the last survey, with more bytes, are so many that they pay for the next.
func (e *Evictor) changed(more int64) bool {
	s := e.last
	return s == nil || e.Budget.copies.Load() != s.copies || e.Budget.writes()-s.written+more >= s.Used/changeParts
}

// watch surveys the store if the figures of the last survey may be far off.
func (e *Evictor) watch(ctx context.Context) error {
	e.turn.Lock()
	b := e.Budget
	// Only a survey shows that leases have ended.
	due := e.changed(0) || time.Since(e.last.began) >= surveyEvery ||
		time.Since(e.last.began) >= UseEvery(b.config.Lease()) && b.Staying() > b.config.Bytes*watchedPercent/100
	e.turn.Unlock()
	if !due {
		return nil
	}
	_, err := e.Census(ctx)
	return err
}

// Census measures the store and says why its blobs stay.
func (e *Evictor) Census(ctx context.Context) (Census, error) {
	e.turn.Lock()
	defer e.turn.Unlock()
	needs, err := e.renew(ctx)
	if err == nil {
		err = e.survey(ctx, needs, true)
	}
	if err != nil {
		return Census{}, err
	}
	e.last.Free = e.Budget.disk().free
	return e.last.Census, nil
}
