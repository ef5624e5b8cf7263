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

// finishMillis is how long the winner needs to commit to a finished result. The winner only reads
// the result, signs it and sends one command.
const finishMillis = 200

// awardWithin returns the longest expected delay between placing a bid and winning the build. The delay can be
// long, because the farm gives the build to the next bidder when a winner fails. The result is at most bidAge.
func (c *call) awardWithin() time.Duration {
	longest := bidAge.Milliseconds()
	moving := min(int64(c.inputBytes>>20+1)*promiseMillisPerMB, longest)
	stint := max(0, min(c.timeoutMillis, longest)) + moving
	return time.Duration(min(promiseMargin.Milliseconds()+promiseStints*stint, longest)) * time.Millisecond
}

// resoldAs returns the action digest under which later bids may offer this assignment's result. It returns
// zero for an isolated build, whose result is never offered.
func (l *assignment) resoldAs() build.ID {
	if l.isolated {
		return build.ID{}
	}
	return resultKey(l.action.Sum(), l.profile)
}

// offer adds a finished result to a bid, if the worker has such a result and sells finished results. It first
// deletes the finishedRecords of earlier bids for the same build, because those bids were not sent or did not
// win.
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

// withdraw deletes the finishedRecords of this worker's bids for a build. The results themselves stay on disk.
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

// eachPromise calls fn for every finishedRecord in the state database.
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
func (w *workshop) offeredResult(id build.ID) (r finishedRecord, found bool, err error) {
	err = eachPromise(w.stateDB, func(_ build.ID, f *finishedRecord) {
		if f.Build == id {
			r, found = *f, true
		}
	})
	return r, found, err
}

// handOver prepares the commitment for an assignment that was won with a finished result.
// It builds nothing. If the result is gone, the error wraps errUnfit, because the worker
// may not commit to any other result.
func (w *workshop) handOver(ctx context.Context, l assignment, f *finishedRecord, r *attemptRecord) error {
	var from attemptRecord
	found, err := w.stateDB.Get(bucketAttempts, f.From, &from)
	if err != nil {
		return err
	}
	if !found {
		return fmt.Errorf("%w: the worker's bid offered a cached result, but that result has been deleted", errUnfit)
	}
	was, err := w.kept.readParcel(f.From)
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
