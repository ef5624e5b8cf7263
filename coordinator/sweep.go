package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/cas"
	"gavel/coordinator/actioncache"
	"gavel/coordinator/consensus"
	"gavel/coordinator/storage"
)

// rowSweepsPerRetain limits how often database records are swept in one retention period. Each sweep reads all records,
// so the next sweep waits for 1/rowSweepsPerRetain of the period.
const rowSweepsPerRetain = 32

// startSweeper sets s.sweep, and starts a loop that calls it regularly.
func (n *node) startSweeper(s *stores, results *actioncache.Server, raft *consensus.Node) {
	s.sweep = func(ctx context.Context) (int, int64, error) { return n.sweep(ctx, s, results, raft) }
	n.startLoop(func(ctx context.Context) {
		storage.RepeatSweep(ctx, n.log, func() time.Duration { return s.retained().Blobs }, s.sweep)
	})
}

// sweep deletes the blobs and records whose retention period has passed.
func (n *node) sweep(ctx context.Context, s *stores, results *actioncache.Server, raft *consensus.Node) (blobs int, bytes int64, err error) {
	if err := n.currentRetention(ctx); err != nil {
		return 0, 0, fmt.Errorf("cannot learn the farm's retention: %w", err)
	}
	p := s.retained()
	if p.Proofs > 0 {
		err = s.hits.Sweep(ctx, s.expiryCutoff(p.Proofs))
	}
	if p.Proofs > 0 && p.Blobs > 0 { // evidence stays for the longer of the two
		err = errors.Join(err, n.lineage.Expire(ctx, s.expiryCutoff(max(p.Proofs, p.Blobs))))
	}
	if p.Blobs == 0 && s.bucket != nil { // the listing still shows which blobs have vanished
		_, _, unlisted := s.bucket.Sweep(ctx, time.Time{}, func(string) bool { return true })
		err = errors.Join(err, unlisted)
	}
	if p.Blobs == 0 {
		return 0, 0, err
	}
	sweeper, invalid := storage.NewSweeper(storage.SweeperConfig{
		Retain: p.Blobs, Now: func() time.Time { return s.expiryCutoff(p.Blobs).Add(p.Blobs) }, Dir: s.dir, Store: unlessChanged{s, p.Blobs}, Log: n.log,
		Also: func(ctx context.Context, before time.Time) error {
			if before.Sub(time.UnixMilli(s.rowsSwept.Load())).Abs() < p.Blobs/rowSweepsPerRetain {
				return nil
			}
			err := errors.Join(results.Sweep(ctx, before), s.assets.Sweep(ctx, before), s.names.Sweep(ctx, before, s.here.have), s.sweepGrants(ctx, grantees(n.fsm), n.lostBlobs(before.Add(p.Blobs/2)), before, p.Blobs))
			if err == nil {
				s.rowsSwept.Store(before.UnixMilli())
			}
			return err
		},
		Needed: func(ctx context.Context) (map[string]bool, error) {
			if err := s.mirror.LearnUses(ctx); err != nil {
				return nil, fmt.Errorf("cannot ask the other coordinators which blobs are in use: %w", err)
			}
			// Catch up with the leader first, so that the local state has every build that any coordinator has
			// accepted so far.
			if _, _, err := raft.Propose(ctx, nil); err != nil {
				return nil, fmt.Errorf("cannot confirm with the leader which builds are running: %w", err)
			}
			if err := n.currentRetention(ctx); err != nil || s.retained().Blobs != p.Blobs {
				return nil, cmp.Or(err, errors.New("the farm's retention has just changed"))
			}
			return n.neededBlobs(cas.Routine(ctx, nil))
		},
	})
	if invalid != nil {
		return 0, 0, invalid
	}
	blobs, bytes, unswept := sweeper.Sweep(ctx)
	return blobs, bytes, errors.Join(err, unswept)
}

// unlessChanged is the view of the stores that one sweep (a removal of expired blobs) uses. It wraps stores.swept, and
// stops deleting blobs if the farm's retention period changes during the sweep.
type unlessChanged struct {
	*stores
	retain time.Duration
}

// Sweep implements storage.Store.
func (u unlessChanged) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (int, int64, error) {
	return u.swept.Sweep(ctx, before, func(hash string) bool { return keep(hash) || u.retained().Blobs != u.retain })
}
