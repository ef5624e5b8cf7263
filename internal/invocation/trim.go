package invocation

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"gavel/internal/retry"
	"gavel/raftfsm/wire"
)

// slack is how far below the limit a trim goes, and how much may be written before the next one.
func (s *Store) slack() int64 { return s.limit / 8 }

// Run trims until ctx ends, because the mirror brings runs without a call of Take.
func (s *Store) Run(ctx context.Context, log *slog.Logger) {
	for retry.Pause(ctx, trimEvery) {
		s.mu.Lock()
		err := s.trim(ctx, time.Now())
		s.mu.Unlock()
		if err != nil && ctx.Err() == nil {
			log.Warn("old invocations of Bazel stay for now", "why", err)
		}
	}
}

// trim removes the runs that do not stay; s.mu is held. Coordinators that have the same runs choose alike, so a
// run that the mirror has copied back goes again.
func (s *Store) trim(ctx context.Context, now time.Time) error {
	runs, err := s.List(ctx, "")
	if err != nil {
		return err
	}
	stay := s.staying(runs, now)
	if len(stay) == len(runs) {
		return nil
	}
	return s.table.Sweep(ctx, func(key []byte) bool { return len(key) != keyBytes || !stay[runKey(key[1:])] })
}

// staying chooses among runs, the newest first. When they are too large, the account that holds most loses its
// oldest run, so no account displaces a smaller one. All jobs of a CI rule count as one account.
func (s *Store) staying(runs []*Run, now time.Time) map[runKey]bool {
	type holder struct {
		runs  []*Run
		bytes int64
	}
	var holders []*holder
	byID, total := map[[32]byte]*holder{}, int64(0)
	for _, r := range runs {
		if s.retain > 0 && now.Sub(r.Last) > s.retain {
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
	for over := total > s.limit; over && total > s.limit-s.slack(); {
		most := holders[0]
		for _, h := range holders {
			if h.bytes > most.bytes {
				most = h
			}
		}
		oldest := most.runs[len(most.runs)-1]
		most.runs, most.bytes, total = most.runs[:len(most.runs)-1], most.bytes-oldest.weight(), total-oldest.weight()
	}
	stay := map[runKey]bool{}
	for _, h := range holders {
		for _, r := range h.runs {
			stay[runKeyOf(r.ID, r.Account)] = true
		}
	}
	return stay
}

func (r *Run) weight() int64 { return max(r.bytes, minRunBytes) }
