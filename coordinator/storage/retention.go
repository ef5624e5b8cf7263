package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"gavel/internal/base/hostos"
	"gavel/internal/base/retry"
	"gavel/internal/base/userinput"
)

// A Sweeper removes blobs from the farm's store that have been unused for the configured time. Most are inputs of
// settled builds, which are kept so that anybody can run those builds again. It decides only when to sweep and how old
// a blob must be. The caller lists the needed blobs: those of running builds, and the results that the farm state still
// names. A sweep never removes a listed blob, and removes nothing if the list is not available. The transparency log
// and the statements are not in the store, so the log and a sweep never wait for each other.

// Sweepable deletes unused blobs. The store of cas/disk implements it.
type Sweepable interface {
	Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error)
}

// SweeperConfig configures New.
type SweeperConfig struct {
	// Retain is how long a blob is kept after its last use. It must not be less than Least.
	Retain time.Duration
	// Dir holds a lock file. All sweepers of one store share the directory.
	Dir   string
	Store Sweepable
	// Also is an optional callback that each sweep calls. It removes data other than blobs that was last used before the given time.
	Also func(ctx context.Context, before time.Time) error
	// Needed lists the hashes of the blobs that must stay. The list must reflect every farm command that was acknowledged
	// before the call.
	Needed func(ctx context.Context) (hashes map[string]bool, err error)
	Log    *slog.Logger
	// Now returns the wall-clock time. The default is time.Now.
	Now func() time.Time
}

// Sweeper sweeps a store from time to time.
type Sweeper struct{ config SweeperConfig }

// NewSweeper makes a sweeper.
func NewSweeper(c SweeperConfig) (*Sweeper, error) {
	if c.Retain < MinRetention {
		return nil, fmt.Errorf("the retention period for unused blobs is only %v; want at least %v, or forever", c.Retain, MinRetention)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	return &Sweeper{c}, nil
}

// UseEvery returns the interval at which the store must renew the last-use time of a blob that is in use.
func UseEvery(retain time.Duration) time.Duration { return min(seldom, retain/usesPerRetain) }

// RepeatSweep calls sweep periodically until ctx ends. The callback retain returns the current retention period, or 0 for forever.
// Repeat pauses before the first sweep too, because a node that has just started has more urgent work.
func RepeatSweep(ctx context.Context, log *slog.Logger, retain func() time.Duration, sweep func(context.Context) (blobs int, bytes int64, err error)) {
	for retry.Pause(ctx, min(seldom, cmp.Or(retain(), DefaultRetention)/sweepsPerRetain)) {
		if blobs, bytes, err := sweep(ctx); err != nil && ctx.Err() == nil {
			log.Warn("removing unused blobs failed", "why", err)
		} else if blobs > 0 {
			log.Info("removed unused blobs", "blobs", blobs, "bytes", bytes)
		}
	}
}

func (s *Sweeper) retain() time.Duration { return s.config.Retain }

// sweepLockName is the file that a coordinator locks while it sweeps.
const sweepLockName = "sweep.lock"

// Sweep removes expired blobs that are not needed. It does nothing if another coordinator is sweeping the same store.
func (s *Sweeper) Sweep(ctx context.Context) (blobs int, bytes int64, err error) {
	lock, err := hostos.LockFile(filepath.Join(s.config.Dir, sweepLockName), 0o644, 0)
	if errors.Is(err, hostos.ErrLocked) {
		return 0, 0, nil
	}
	if err != nil {
		return 0, 0, fmt.Errorf("locking the store: %w", err)
	}
	defer lock.Close()
	began := s.config.Now()
	needed, err := s.config.Needed(ctx)
	if err != nil {
		return 0, 0, err
	}
	before := began.Add(-s.retain())
	blobs, bytes, err = s.config.Store.Sweep(ctx, before, func(hash string) bool { return needed[hash] })
	if s.config.Also != nil {
		err = errors.Join(err, s.config.Also(ctx, before))
	}
	return blobs, bytes, err
}

// ParseRetention parses a retention period: "forever", which gives 0, or a duration in the syntax of userinput.Duration, such as
// "30d" or "36h". An empty text gives Default.
func ParseRetention(text string) (time.Duration, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "":
		return DefaultRetention, nil
	case "forever":
		return 0, nil
	}
	d, err := userinput.Duration(text)
	if err != nil || d < MinRetention {
		return 0, fmt.Errorf("%q is not a valid retention period; want forever, days such as 30d, or hours such as 36h, at least %v", text, MinRetention)
	}
	return d, nil
}
