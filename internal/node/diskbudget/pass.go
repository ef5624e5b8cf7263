package diskbudget

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"gavel/cas"
)

// Collect runs an eviction pass at once, even if the store is not full yet. If all is true, it removes every evictable
// blob.
func (e *Evictor) Collect(ctx context.Context, all bool) (Amount, error) {
	freed, _, err := e.pass(ctx, passRequest{asked: true, all: all})
	return freed, err
}

// passRequest describes why an eviction pass runs.
type passRequest struct {
	wanted     int64 // by a write that waits
	asked, all bool  // by the operator
}

// pass runs one round of eviction. It evicts blobs until the store uses at most lowPercent of its budget, and has room
// for the waiting write that q describes. The result `dry` is true if nothing more can be evicted.
func (e *Evictor) pass(ctx context.Context, q passRequest) (freed Amount, dry bool, err error) {
	e.turn.Lock()
	defer e.turn.Unlock()
	needs, err := e.renewLeases(ctx)
	if err != nil {
		return freed, false, err
	}
	b, before := e.Budget, e.leasesEnded(needs)
	if q.asked || e.last == nil || !time.Now().Before(e.last.trusted) || e.changedSinceSurvey(min(max(b.excess(lowPercent, 3), 0), e.dueBytes(before))) {
		if err := e.survey(ctx, needs, false); err != nil {
			return freed, false, err
		}
	}
	lacking := func() int64 { return b.byteExcess(b.disk(), 100, 1) + q.wanted }
	logs, untrimmed := e.trimLogs(ctx, q.all || b.byteExcess(b.disk(), lowPercent, 3) > 0 || lacking() > 0)
	moreLogs, failed := e.trimLogsForInodes(ctx)
	logs, untrimmed = logs+moreLogs, errors.Join(untrimmed, failed)
	goal := b.byteExcess(b.disk(), lowPercent, 3)
	// Nothing goes for a write that will not fit anyway.
	if q.wanted > 0 && lacking() <= max(e.dueBytes(before), b.evictableBytes()) {
		goal = max(goal, lacking())
	}
	if q.all {
		goal = math.MaxInt64
	}
	freed, newest, err := e.evict(ctx, needs, before, goal)
	freed.Logs = logs
	if freed.Blobs > 0 {
		e.blobs.Add(freed.Blobs)
		e.bytes.Add(freed.Bytes)
		e.horizon.Store(max(e.horizon.Load(), newest.UnixMilli()))
	}
	lost, stuck := e.displace(ctx)
	if lost.Blobs > 0 {
		e.Log.Warn("the account that holds most of the full store has lost its oldest blobs; gavel_store_held_bytes names it", "blobs", lost.Blobs, "bytes", lost.Bytes)
		e.blobs.Add(lost.Blobs)
		e.bytes.Add(lost.Bytes)
		freed.Blobs, freed.Bytes = freed.Blobs+lost.Blobs, freed.Bytes+lost.Bytes
	}
	dry = len(e.last.due(before)) == 0
	// Tidy reads all rows, so it waits until a part of the blobs is gone.
	var untidy error
	if e.untidy += freed.Blobs; q.asked || e.untidy > e.last.listed/changeParts {
		if untidy = e.Tidy(ctx, before); untidy == nil {
			e.untidy = 0
		}
	}
	kept := e.reclaim(ctx, false)
	if kept == nil && (dry && b.needsEviction() || freed.Blobs > 0 && lacking() > 0) {
		kept = e.reclaim(ctx, true)
	}
	return freed, dry, errors.Join(err, stuck, untrimmed, untidy, kept)
}

// evict removes old blobs until goal bytes are freed, and then continues while the disk is short of inodes. In that
// second phase it skips small blobs, which use no inode.
func (e *Evictor) evict(ctx context.Context, needs Needs, before time.Time, goal int64) (freed Amount, newest time.Time, err error) {
	freed, newest, err = e.remove(ctx, needs, before, goal, func(cas.Digest) bool { return false })
	for err == nil {
		var more Amount
		var used time.Time
		more, used, err = e.remove(ctx, needs, before, e.Budget.disk().inodeExcess(3), func(d cas.Digest) bool { return d.Size <= smallBytes })
		if more.Blobs == 0 {
			break
		}
		freed.Blobs, freed.Bytes, newest = freed.Blobs+more.Blobs, freed.Bytes+more.Bytes, used
	}
	return freed, newest, err
}

func (e *Evictor) reclaim(ctx context.Context, needed bool) error {
	return errors.Join(e.Reclaim(ctx, needed), e.Budget.remeasure(ctx, &e.Budget.engine))
}

// dueBytes returns the disk space of the blobs that were last used earlier than the argument `before`. It counts only
// the oldest blobs, which the last listing of the store has remembered.
func (e *Evictor) dueBytes(before time.Time) (bytes int64) {
	for _, b := range e.last.due(before) {
		bytes += e.Budget.Cost(cas.Digest{Size: b.size})
	}
	return bytes
}

// Sweep removes the blobs that have not been used since the time `before`. It spares the blobs that proofs or running
// builds need, and those for whose hash the function `keep` returns true. It writes nothing for the blobs that stay.
//
// It reuses the last listing of the store if it can. It lists the store again if that listing has no candidates left,
// is older than sweepSurveyEvery, or lacks blobs that were copied in since.
func (e *Evictor) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	e.turn.Lock()
	defer e.turn.Unlock()
	needs, err := e.Needs(ctx)
	if s := e.last; err == nil && (s == nil || s.copies != e.Budget.copies.Load() || time.Since(s.began) >= sweepSurveyEvery) {
		err = e.survey(ctx, needs, false)
	}
	if err != nil {
		return 0, 0, err
	}
	freed, _, err := e.remove(ctx, needs, before, math.MaxInt64, func(d cas.Digest) bool { return keep(d.Hash) })
	if freed.Blobs > 0 {
		err = errors.Join(err, e.reclaim(ctx, false))
	}
	return int(freed.Blobs), freed.Bytes, err
}

// remove evicts blobs, the least recently used first, until it has freed `goal` bytes. It takes only blobs that were
// last used earlier than the argument `before`. It spares the blobs that running builds or proofs need, and those for
// which `keep` returns true.
//
// The result `newest` is the latest last use among the evicted blobs.
func (e *Evictor) remove(ctx context.Context, needs Needs, before time.Time, goal int64, keep func(cas.Digest) bool) (freed Amount, newest time.Time, err error) {
	for atSurvey := int64(-1); goal > 0 && ctx.Err() == nil; {
		due := e.last.due(before)
		if len(due) == 0 {
			if !before.After(e.last.until) || freed.Blobs == atSurvey {
				break
			}
			if failed := e.survey(ctx, needs, false); failed != nil {
				return freed, newest, errors.Join(err, failed)
			}
			atSurvey = freed.Blobs
			continue
		}
		var batch []cas.Digest
		var used time.Time
		for left := goal; len(due) > 0 && left > 0 && len(batch) < evictBatch; due, e.last.oldest = due[1:], e.last.oldest[1:] {
			if d := cas.OfSum(due[0].sum, due[0].size); !needs.Builds[d] && !e.Evidence(d) && !keep(d) {
				batch, used, left = append(batch, d), time.Unix(0, due[0].used), left-e.Budget.Cost(d)
			}
		}
		// A blob that was used since it was listed stays.
		gone, failed := e.Store.Evict(ctx, batch, used.Add(time.Nanosecond))
		if len(gone) > 0 {
			freed.Blobs, freed.Bytes, newest = freed.Blobs+int64(len(gone)), freed.Bytes+e.Budget.Cost(gone...), used
		}
		if failed != nil && err == nil { // the next batch may free the room that this one lacked
			err, e.last.began, e.last.trusted = failed, time.Time{}, time.Time{}
		}
		if len(gone) < len(batch) {
			gone = e.absent(batch)
		}
		goal -= e.Budget.release(gone)
	}
	return freed, newest, errors.Join(err, ctx.Err())
}

// absent filters blobs down to those that are missing from the store. Another coordinator that shares their files may
// have removed them.
func (e *Evictor) absent(blobs []cas.Digest) []cas.Digest {
	return slices.DeleteFunc(blobs, func(d cas.Digest) bool {
		there, err := e.Store.UsedAt(d, time.Time{})
		return there || err != nil
	})
}
