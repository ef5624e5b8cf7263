package diskbudget

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"gavel/cas"
	"gavel/internal/base/retry"
)

// Store has the blobs that may be evicted. disk.Store implements it.
type Store interface {
	// Each calls visit for every blob, with its last recorded use.
	Each(ctx context.Context, visit func(d cas.Digest, used time.Time) error) error
	// Evict removes each of the blobs that has no recorded use since the time `before`, and returns the removed ones.
	Evict(ctx context.Context, blobs []cas.Digest, before time.Time) (gone []cas.Digest, err error)
	// UsedAt records that a blob was used at a time, and reports whether the store has the blob.
	UsedAt(d cas.Digest, at time.Time) (there bool, err error)
	// SetBack sets a blob's last use to the current time, even if a later time is recorded.
	SetBack(d cas.Digest) error
}

// Needs describes the blobs that must not be evicted, however old they are.
type Needs struct {
	// Known is a time at which it was fully known which blobs the running builds and the proofs need.
	//
	// The period for which a recent use protects a blob is counted back from Known, and not from the present. A build that
	// began later is missing from Builds. But it has used its blobs after Known, so they are protected too.
	Known time.Time
	// Builds has the blobs of running builds.
	Builds map[cas.Digest]bool
	// Doubt is extra time for which recently used blobs are kept after the clock has jumped. It keeps the jump from making
	// them look older than they are.
	Doubt time.Duration
}

// Evictor removes blobs for a Budget. Set its exported fields before the first call.
type Evictor struct {
	Budget *Budget
	Store  Store
	// Needs returns the blobs that must not be evicted. It must work without other machines, and on a full disk.
	Needs func(context.Context) (Needs, error)
	// Evidence reports whether a blob is one of the records that proofs need, such as an attestation or a list of inputs.
	// Such a blob is never evicted.
	Evidence func(cas.Digest) bool
	// Rooms returns two sizes on disk, in bytes. Each is summed over all stores that share the budget.
	//
	// The result `kept` is the size of the records that proofs need (evidence), as far as they lie in the directory but
	// outside Store. The result `small` is the size of Store's small blobs, which the storage engine compresses.
	Rooms func(context.Context) (kept, small int64, err error)
	// Tidy is called after evictions. It removes the records that refer to absent blobs and have not been used since the
	// time `before`.
	Tidy func(ctx context.Context, before time.Time) error
	// Reclaim asks the storage engine to free the space of deleted rows, if that is worth the work. needed is true if there
	// is no other way to free space.
	Reclaim func(ctx context.Context, needed bool) error
	// Holdings calls visit for each blob that is charged to an account, with all blobs of one account in a row. It may
	// repeat blobs, and may name blobs that no longer exist. Holdings may be nil.
	//
	// Elsewhere reports whether a blob uses space although it is not in Store, for example in an external service.
	Holdings  func(ctx context.Context, visit func(Holder, cas.Digest)) error
	Elsewhere func(cas.Digest) bool
	Logs      Logs
	Log       *slog.Logger

	turn   sync.Mutex // held by whoever lists the store or removes from it; guards the next two
	last   *survey    // nil before the first
	untidy int64      // blobs that were evicted since Tidy

	horizon      atomic.Int64 // the newest last use of an evicted blob, in Unix milliseconds
	logHorizon   atomic.Int64 // the same of logs
	leftOut      atomic.Bool  // see LeftOut
	blobs, bytes atomic.Int64 // evicted
}

// Evicted returns how much has been evicted since the start.
func (e *Evictor) Evicted() Amount { return Amount{Blobs: e.blobs.Load(), Bytes: e.bytes.Load()} }

// Run evicts whenever the store or its disk is nearly full, until ctx ends.
func (e *Evictor) Run(ctx context.Context) {
	b := e.Budget
	b.update(func() { b.started, b.evicting, b.counting = true, true, e.Holdings != nil })
	defer b.update(func() { b.evicting, b.counting = false, false })
	var surveyed, measured, renewed, counted periodicTask
	var renewEvery time.Duration
	for ; ctx.Err() == nil; retry.PauseOr(ctx, pollEvery, b.wake) {
		if e.Holdings != nil && b.needsCount() {
			e.report(ctx, "the accounts' shares of the store were not counted", counted.run(countEvery, measureFactor, func() error {
				_, err := e.countHoldings(ctx)
				return err
			}))
		} else if b.Held() != nil {
			b.update(func() { b.held, counted = nil, periodicTask{} })
		}
		if every := b.config.Lease() / renewalsPerLease; every == 0 {
			continue
		} else if every != renewEvery {
			renewEvery, renewed = every, periodicTask{}
		}
		if b.config.Bytes > 0 {
			// It comes first, because a store with much evidence would look full.
			e.report(ctx, "the store was not measured", surveyed.run(measureEvery, measureFactor, func() error { return e.surveyIfStale(ctx) }))
			e.report(ctx, "the store's engine was not measured", measured.run(measureEvery, measureFactor, func() error {
				e.turn.Lock()
				defer e.turn.Unlock()
				return b.remeasure(ctx, &b.engine)
			}))
		}
		e.report(ctx, "the files of running builds could not be marked as in use", renewed.run(min(renewEvery, time.Hour), 1, func() error {
			_, err := e.renewLeases(ctx)
			return err
		}))
		b.mu.Lock()
		wanted := b.wanted > 0 || b.logWaits
		b.mu.Unlock()
		if wanted || b.needsEviction() {
			e.runPass(ctx, max(pollEvery, min(renewEvery, maxRest)))
		}
	}
}

// runPass runs one eviction pass for the waiting writes. It then pauses if the pass failed, freed nothing, or left
// nothing to evict.
func (e *Evictor) runPass(ctx context.Context, rest time.Duration) {
	b, began := e.Budget, time.Now()
	var wanted int64
	b.update(func() { wanted, b.wanted, b.begun = b.wanted, 0, b.begun+1 })
	freed, dry, err := e.pass(ctx, passRequest{wanted: wanted})
	e.report(ctx, "the eviction has failed", err)
	if freed.Blobs > 0 {
		e.Log.Info("evicted the least recently used blobs", "blobs", freed.Blobs, "bytes", freed.Bytes)
	}
	if freed.Logs > 0 {
		e.Log.Info("removed the oldest logs of builds to make room", "logs", freed.Logs)
	}
	if (dry || err != nil) && b.config.Lease() > admitTimeout { // no lease ends soon
		rest = max(rest, restFactor*time.Since(began))
	}
	b.update(func() {
		b.ended = b.begun
		if dry || err != nil {
			b.dryUntil = time.Now().Add(rest)
		}
	})
	if dry || err != nil || freed.Blobs == 0 {
		retry.Pause(ctx, rest)
	}
}

func (e *Evictor) report(ctx context.Context, what string, err error) {
	if err != nil && ctx.Err() == nil {
		e.Log.Warn(what, "why", err)
	}
}

// periodicTask records when a repeated task is next due.
type periodicTask struct{ next time.Time }

// run does the work if it is due. It is due again after every, or after factor times its duration if that is longer.
func (c *periodicTask) run(every, factor time.Duration, work func() error) error {
	began := time.Now()
	if began.Before(c.next) {
		return nil
	}
	err := work()
	c.next = time.Now().Add(max(every, factor*time.Since(began)))
	return err
}

// renewLeases marks the blobs of running builds as just used, and returns the current Needs.
//
// A recent use protects a blob from eviction at two times when Needs does not list it. One is after a restart, before
// the node knows its builds again. The other is after a build has settled, before the node knows which blobs its proof
// needs.
func (e *Evictor) renewLeases(ctx context.Context) (Needs, error) {
	needs, err := e.Needs(ctx)
	now := time.Now()
	for d := range needs.Builds {
		_, _ = e.Store.UsedAt(d, now) // a full disk may refuse it, and must not keep others from being evicted
	}
	return needs, errors.Join(err, ctx.Err())
}
