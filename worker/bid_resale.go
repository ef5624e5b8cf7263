package worker

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/worker/engine"
)

// finishedRecord records a promise: a bid that offers a result that the worker already has. The record's key
// is the auction id. The record names the assignment that made the result, and the nonce of the commitment in
// the bid. If the bid wins, the worker must commit to exactly this result.
type finishedRecord struct {
	Build       build.ID
	From        build.ID // assignment that made the result
	Nonce       build.ID // the nonce of the commitment to the result, not the bid's nonce
	Commitment  build.ID
	UntilMillis int64 // wall-clock time until which the result must be kept
	WallMillis  int64 // when the record was written; old records are deleted
}

func (r *finishedRecord) Code(c *wire.Coder) {
	c.Bytes32(&r.Build)
	c.Bytes32(&r.From)
	c.Bytes32(&r.Nonce)
	c.Bytes32(&r.Commitment)
	c.I64(&r.UntilMillis)
	c.I64(&r.WallMillis)
}

// finishMillis is the build time that a worker states in a bid which offers a result that it already has. If the bid
// wins, the worker only reads the result, signs it and sends its commitment.
const finishMillis = 200

// awardWithin returns the longest expected delay between placing a bid and winning the build. The delay can be
// long, because the farm gives the build to the next bidder when a winner fails. The result is at most bidAge.
func (c *call) awardWithin() time.Duration {
	longest := bidAge.Milliseconds()
	moving := min(int64(c.inputBytes>>20+1)*promiseMillisPerMB, longest)
	stint := max(0, min(c.timeoutMillis, longest)) + moving
	return time.Duration(min(promiseMargin.Milliseconds()+promiseStints*stint, longest)) * time.Millisecond
}

// resoldAs returns the key under which the worker stores this assignment's result, so that later bids can offer the
// result. The key is derived from the action and the sandbox profile. It is zero for an isolated build, such as a CI
// job for an outsider's pull request, whose result is never offered.
func (l *assignment) resoldAs() build.ID {
	if l.isolated {
		return build.ID{}
	}
	return resultKey(l.action.Sum(), l.profile)
}

// offer prepares a bid that sells a result which the worker already has, and reports whether it did. The worker must
// have a stored result for the action, and a configured price for such results that is within the auction's limit.
// offer first forgets the offers in earlier bids for the same build, because those bids were not sent or did not win.
func (b *bidder) offer(c call) (sells bool, err error) {
	if err := b.withdraw(c.build); err != nil {
		return false, err
	}
	if b.finished == nil || *b.finished > c.reserve {
		return false, nil
	}
	now := time.Now()
	r := finishedRecord{Build: c.build, UntilMillis: now.Add(c.awardWithin()).UnixMilli(), WallMillis: now.UnixMilli()}
	if _, err := rand.Read(r.Nonce[:]); err != nil {
		return false, fmt.Errorf("generating a nonce: %w", err)
	}
	return b.kept.reserveForBid(c.auction, resultKey(c.action, c.profile), b.class(), &r, now, func(o *build.Opening) (_ build.ID, err error) {
		sold := build.Opening{Summary: o.Summary, Nonce: r.Nonce, StartedWallMillis: o.StartedWallMillis, FinishedWallMillis: o.FinishedWallMillis, Rows: o.Rows}
		sold.Work.Millis = workMillis(c.rules, ranFor(o))
		if c.rules.Has(build.RuleSaltedOutputs) { // only pools with prices need a salted digest, and every pool with auctions has prices
			sold.Work.Salted, err = b.kept.saltedDigest(r.From, build.Salt(b.farm, c.build, b.id))
		}
		return sold.Commitment(b.farm, b.id, c.build), err
	})
}

// withdraw forgets that this worker's bids for the given build offered a stored result. It deletes only the records of
// those offers. The results themselves stay on disk.
func (b *bidder) withdraw(id build.ID) error {
	var stale []build.ID
	err := eachPromise(b.stateDB, func(auction build.ID, f *finishedRecord) {
		if f.Build == id {
			stale = append(stale, auction)
		}
	})
	if err != nil {
		return err
	}
	return b.stateDB.Delete(bucketFinished, stale...)
}

// eachPromise calls fn for every stored record of a bid in which the worker offered a result that it already had.
func eachPromise(rs records, fn func(auction build.ID, f *finishedRecord)) error {
	return rs.Each(bucketFinished, func(key build.ID, raw []byte) error {
		var f finishedRecord
		if err := wire.Decode(raw, &f); err != nil {
			return err
		}
		fn(key, &f)
		return nil
	})
}

// offeredCommitment returns the commitment to the finished result that an auction's bid offers. It returns
// zeros if the bid offers a new build.
func (b *bidder) offeredCommitment(auction build.ID) (build.ID, error) {
	var r finishedRecord
	_, err := b.stateDB.Get(bucketFinished, auction, &r)
	return r.Commitment, err
}

// offeredResult reports whether this worker's bid for a build offered a result that the worker already had.
// If so, it also returns the record of that offer.
func (w *executor) offeredResult(id build.ID) (r finishedRecord, found bool, err error) {
	err = eachPromise(w.stateDB, func(_ build.ID, f *finishedRecord) {
		if f.Build == id {
			r, found = *f, true
		}
	})
	return r, found, err
}

// handOver prepares the commitment for an assignment that the worker won by offering a result which it already had. It
// builds nothing. If that result is gone, the error wraps errUnfit, because the worker may not commit to any other
// result.
func (w *executor) handOver(ctx context.Context, l assignment, f *finishedRecord, r *attemptRecord) error {
	var from attemptRecord
	found, err := w.stateDB.Get(bucketAttempts, f.From, &from)
	if err != nil {
		return err
	}
	if !found {
		return fmt.Errorf("%w: the worker's bid offered a cached result, but that result has been deleted", errUnfit)
	}
	was, err := w.kept.readResult(f.From)
	if err != nil {
		return fmt.Errorf("%w: the worker's bid offered a cached result, but that result cannot be read: %w", errUnfit, err)
	}
	j := &Job{Lease: l.id, Build: l.build, Action: l.action, Platform: l.platform, Builder: true, Rules: l.rules, Dir: w.kept.workDir(l.id), class: from.Class}
	if err := os.RemoveAll(j.Dir); err != nil {
		return fmt.Errorf("emptying a work directory: %w", err)
	}
	if was.dir != "" {
		if err := os.CopyFS(j.Outputs(), os.DirFS(filepath.Join(was.dir, outputsName))); err != nil {
			return fmt.Errorf("copying the finished result: %w", err)
		}
	}
	a, err := engine.FetchAction(ctx, w.blobs, l.action)
	if err != nil {
		return err
	}
	log, end := w.openLog(l)
	fmt.Fprintln(log, "gavel: this result was finished before the build was awarded; its log was not kept")
	l.start()
	end(ctx, true)
	p := &Product{Action: a, Manifest: was.manifest, small: &was.small, Started: time.UnixMilli(from.Opening.StartedWallMillis), Finished: time.UnixMilli(from.Opening.FinishedWallMillis)}
	p.ran = ranFor(&from.Opening)
	if len(from.Opening.Rows) > 0 { // the commitment in the bid includes the row digests, so the new opening needs them too
		p.shift = new(shiftRows)
		if p.shift.actions, err = a.ReadRows(func(d cas.Digest) ([]byte, error) { return w.blobs.Read(ctx, d) }); err != nil {
			return err
		}
	}
	if err := w.salt(ctx, l, j, p); err != nil {
		return err
	}
	if err := w.conclude(l, j, p, f.Nonce, r); err != nil {
		return err
	}
	w.log.Info("hands a finished result over", "build", full(l.build), "lease", short(l.id), "from", full(f.From))
	return nil
}

// reserveForBid reserves the newest stored result of an action for a bid in the given auction, so that the
// result is not deleted before r.UntilMillis. It returns false if there is no such result, or if the reserved
// results would exceed the size or count limit.
func (k *keptResults) reserveForBid(auction, action build.ID, class string, r *finishedRecord, now time.Time, commit func(*build.Opening) (build.ID, error)) (bool, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	assignment, a, found, err := k.newestResult(action, class)
	if err != nil || !found {
		return false, err
	}
	fits, err := k.canReserve(assignment, now)
	if err != nil {
		return false, err
	}
	if !fits {
		k.log.Info("no finished result is bid: those promised already take all the room", "build", full(r.Build), "limit_bytes", k.limit)
		return false, nil
	}
	r.From = assignment
	if r.Commitment, err = commit(&a.Opening); err != nil {
		k.log.Warn("no finished result is bid: it cannot be read", "build", full(r.Build), "why", err)
		return false, nil
	}
	return true, k.stateDB.Put(bucketFinished, auction, r)
}

// newestResult finds an action's most recent stored result that was built with the tools which `class` identifies.
// Results from other tools are useless, because the validators no longer have those tools. Only results with the status
// build.StatusExited count. For example, a command that hit a limit may end differently on another machine.
func (k *keptResults) newestResult(action build.ID, class string) (assignment build.ID, r attemptRecord, found bool, err error) {
	err = k.stateDB.Each(bucketAttempts, func(key build.ID, raw []byte) error {
		var a attemptRecord
		if err := wire.Decode(raw, &a); err != nil {
			return err
		}
		if a.Action == action && a.Class == class && action != (build.ID{}) && a.Opening.Summary.Status == build.StatusExited && (!found || a.WallMillis > r.WallMillis) {
			assignment, r, found = key, a, true
		}
		return nil
	})
	return assignment, r, found, err
}

// canReserve reports whether one more result can be reserved for a bid within the size and count limits.
// tidy never deletes reserved results, so only this check limits them. The caller holds k.mu.
func (k *keptResults) canReserve(assignment build.ID, now time.Time) (bool, error) {
	pins, err := k.reservedAssignments(now)
	if err != nil {
		return false, err
	}
	pins[assignment] = true
	var bytes int64
	err = k.stateDB.Each(bucketAttempts, func(key build.ID, raw []byte) error {
		if !pins[key] {
			return nil
		}
		var a attemptRecord
		if err := wire.Decode(raw, &a); err != nil {
			return err
		}
		bytes += a.DiskBytes
		return nil
	})
	return bytes <= k.limit && len(pins) <= keptBuilds, err
}

// reservedAssignments returns the assignments whose results must not be deleted, because they were offered in
// auctions that the worker may still win, or has won. The caller holds k.mu.
func (k *keptResults) reservedAssignments(now time.Time) (map[build.ID]bool, error) {
	out := make(map[build.ID]bool)
	err := eachPromise(k.stateDB, func(auction build.ID, f *finishedRecord) {
		if _, won := k.awarded[auction]; won || now.UnixMilli() < f.UntilMillis {
			out[f.From] = true
		}
	})
	return out, err
}

// release forgets the bids that offered a stored result for builds that are over. The method tidy may then delete those
// results. The caller holds k.mu.
//
// A build counts as over if this worker won it, and the farm has not listed it for the duration keptAfterSettled. The
// farm never lists builds that other workers won. A result that was offered for such a build stays reserved until
// finishedRecord.UntilMillis.
func (k *keptResults) release(now time.Time, busy map[build.ID]bool) error {
	awarded := make(map[build.ID]time.Time)
	var over []build.ID
	err := eachPromise(k.stateDB, func(auction build.ID, f *finishedRecord) {
		last, had := k.awarded[auction]
		switch {
		case busy[f.Build]:
			awarded[auction] = now
		case had && now.Sub(last) < keptAfterSettled:
			awarded[auction] = last
		case had:
			over = append(over, auction)
		}
	})
	if err != nil {
		return err
	}
	if err := k.stateDB.Delete(bucketFinished, over...); err != nil {
		return err
	}
	k.awarded = awarded
	return nil
}
