package bazelruns

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"gavel/internal/base/retry"
	"gavel/raftfsm/wire"
)

// slack returns how many bytes below the size limit a trim goes. That many bytes may be written before the next trim.
func (s *Store) slack() int64 { return s.limit / 8 }

// countWritten adds to the count of written bytes. Once that count exceeds an eighth of the store's size limit (see
// Store.slack), countWritten trims the store. The caller must hold s.mu.
func (s *Store) countWritten(ctx context.Context, bytes int, now time.Time) error {
	if s.written += int64(bytes); s.written <= s.slack() {
		return nil
	}
	return s.trim(ctx, now)
}

// Run removes expired runs until ctx ends.
func (s *Store) Run(ctx context.Context, log *slog.Logger) {
	for retry.Pause(ctx, tidyEvery) {
		if err := s.tidy(ctx, time.Now()); err != nil && ctx.Err() == nil {
			log.Warn("old invocations of Bazel stay for now", "why", err)
		}
	}
}

// tidy trims the store, and removes batch rows whose run has no head row. Such rows occur because the mirror copies a
// run's heads first, and a trim may remove the heads before the batches arrive.
func (s *Store) tidy(ctx context.Context, now time.Time) error {
	headless := map[runKey]bool{}
	err := s.table.scan(ctx, []byte{batchRow}, func(key, _ []byte) {
		if len(key) == keyBytes {
			headless[runKey(key[1:])] = true
		}
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	runs, err := s.List(ctx, "")
	if err != nil {
		return err
	}
	for _, r := range runs {
		delete(headless, r.key())
	}
	for run := range headless {
		if err := s.remove(ctx, run); err != nil {
			return err
		}
	}
	return s.trim(ctx, now)
}

// trim removes expired runs, and old runs beyond the size limit. Coordinators with the same runs make the same choice,
// so a run that the mirror copies back is removed again. The caller must hold s.mu.
func (s *Store) trim(ctx context.Context, now time.Time) error {
	runs, err := s.List(ctx, "")
	if err != nil {
		return err
	}
	stay := s.runsToKeep(runs, now)
	for _, r := range runs {
		if !stay[r.key()] {
			if err := s.remove(ctx, r.key()); err != nil {
				return err
			}
		}
	}
	s.written = 0
	return nil
}

// remove removes all rows of a run in one step.
func (s *Store) remove(ctx context.Context, run runKey) error {
	var keys [][]byte
	for _, kind := range []byte{headRow, batchRow} {
		if err := s.table.scan(ctx, run.prefix(kind), func(key, _ []byte) { keys = append(keys, key) }); err != nil {
			return err
		}
	}
	return s.table.remove(keys)
}

// runsToKeep selects the runs to keep from a list that is sorted newest first. While the runs are too large in total, the
// account that uses the most space loses its oldest run. So no account can push out a smaller one. All jobs of a CI
// rule count as one account.
func (s *Store) runsToKeep(runs []*Run, now time.Time) map[runKey]bool {
	type holder struct {
		runs  []*Run
		bytes int64
	}
	var holders []*holder
	byID, total := map[[32]byte]*holder{}, int64(0)
	var retain time.Duration
	if s.retain != nil {
		retain = s.retain()
	}
	for _, r := range runs {
		if retain > 0 && now.Sub(r.Last) > retain {
			continue
		}
		id := r.Account
		if r.Rule != "" {
			id = wire.NewHasher("rule").Text(r.Rule).Sum()
		}
		if byID[id] == nil {
			byID[id] = new(holder)
			holders = append(holders, byID[id])
		}
		h := byID[id]
		h.runs, h.bytes, total = append(h.runs, r), h.bytes+r.weight(), total+r.weight()
	}
	slices.Reverse(holders) // of two that hold as much, the one that was silent for longer loses
	for total > s.limit-s.slack() {
		maximum := holders[0]
		for _, h := range holders {
			if h.bytes > maximum.bytes {
				maximum = h
			}
		}
		oldest := maximum.runs[len(maximum.runs)-1]
		maximum.runs, maximum.bytes, total = maximum.runs[:len(maximum.runs)-1], maximum.bytes-oldest.weight(), total-oldest.weight()
	}
	stay := map[runKey]bool{}
	for _, h := range holders {
		for _, r := range h.runs {
			stay[r.key()] = true
		}
	}
	return stay
}

func (r *Run) weight() int64 { return max(r.bytes, minRunBytes) }
