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

// finishedRecord is stored by auction when a bid offers a result that the worker has
// already. It names the assignment that made the result and the nonce of the commitment in
// the bid. If the bid wins, the worker must commit to exactly this result.
type finishedRecord struct {
	Build       build.ID
	From        build.ID // assignment that made the result
	Nonce       build.ID // of the commitment to the result, not of the bid
	Commitment  build.ID
	UntilMillis int64 // the result is kept at least until then, wall time
	WallMillis  int64 // when it was written; old records are deleted
}

func (r *finishedRecord) Code(c *wire.Coder) {
	c.Bytes32(&r.Build)
	c.Bytes32(&r.From)
	c.Bytes32(&r.Nonce)
	c.Bytes32(&r.Commitment)
	c.I64(&r.UntilMillis)
	c.I64(&r.WallMillis)
}

// finishMillis is how long the winner needs to commit to a finished result: it reads the
// result, signs and sends one command.
const finishMillis = 200

// awardWithin returns how long after a bid the farm may still award the build to it,
// because earlier winners failed. It is never longer than the bid itself is remembered.
func (c *call) awardWithin() time.Duration {
	longest := bidAge.Milliseconds()
	moving := min(int64(c.inputBytes>>20+1)*promiseMillisPerMB, longest)
	stint := max(0, min(c.timeoutMillis, longest)) + moving
	return time.Duration(min(promiseMargin.Milliseconds()+promiseStints*stint, longest)) * time.Millisecond
}

// resoldAs is the action for which an assignment's result may be offered again. It is zero for an
// isolated build, whose result is never offered.
func (l *assignment) resoldAs() build.ID {
	if l.isolated {
		return build.ID{}
	}
	return l.action.Sum()
}

// offer adds a finished result to a bid, if the worker has one and sells results. It first
// deletes what earlier tries and auctions promised for the same build, because those bids
// were not sent or did not win.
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
		return false, fmt.Errorf("making a nonce: %w", err)
	}
	return b.kept.promise(c.auction, c.action, b.class(), &r, now, func(o *build.Opening) (_ build.ID, err error) {
		sold := build.Opening{Summary: o.Summary, Nonce: r.Nonce, StartedWallMillis: o.StartedWallMillis, FinishedWallMillis: o.FinishedWallMillis, Rows: o.Rows}
		sold.Work.Millis = workMillis(c.rules, ranFor(o))
		if c.rules.Has(build.RuleSaltedOutputs) { // a pool with auctions has prices
			sold.Work.Salted, err = b.kept.salted(r.From, build.Salt(b.farm, c.build, b.id))
		}
		return sold.Commitment(b.farm, b.id, c.build), err
	})
}

// withdraw deletes the results promised for a build.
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
	return b.stateDB.Delete(shelfFinished, stale...)
}

// eachPromise calls fn for every promised result.
func eachPromise(rs records, fn func(auction build.ID, f *finishedRecord)) error {
	return rs.Each(shelfFinished, func(key build.ID, raw []byte) error {
		var f finishedRecord
		if err := wire.Decode(raw, &f); err != nil {
			return err
		}
		fn(key, &f)
		return nil
	})
}

// promised returns the commitment to a finished result that the bid of an auction contains,
// or zeros if the bid is to build.
func (b *bidder) promised(auction build.ID) (build.ID, error) {
	var r finishedRecord
	_, err := b.stateDB.Get(shelfFinished, auction, &r)
	return r.Commitment, err
}

// sold returns the finished result that the winning bid of a build offered, if it offered
// one.
func (w *workshop) sold(id build.ID) (r finishedRecord, found bool, err error) {
	err = eachPromise(w.stateDB, func(_ build.ID, f *finishedRecord) {
		if f.Build == id {
			r, found = *f, true
		}
	})
	return r, found, err
}

// handOver fills the record of a commitment for an assignment that was won with a finished
// result, without building. If the result is gone, the error wraps errUnfit, because the
// worker may commit to nothing else.
func (w *workshop) handOver(ctx context.Context, l assignment, f *finishedRecord, r *attemptRecord) error {
	var from attemptRecord
	found, err := w.stateDB.Get(shelfAttempts, f.From, &from)
	if err != nil {
		return err
	}
	if !found {
		return fmt.Errorf("%w: the finished result that the bid offered was deleted", errUnfit)
	}
	m, outputs, err := w.kept.open(f.From)
	if err != nil {
		return fmt.Errorf("%w: the finished result that the bid offered cannot be read: %w", errUnfit, err)
	}
	j := &Job{Lease: l.id, Build: l.build, Action: l.action, Platform: l.platform, Builder: true, Rules: l.rules, Dir: w.kept.work(l.id), class: from.Class}
	if err := os.RemoveAll(j.Dir); err != nil {
		return fmt.Errorf("emptying a work directory: %w", err)
	}
	if err := os.CopyFS(j.Outputs(), os.DirFS(outputs)); err != nil {
		return fmt.Errorf("copying the finished result: %w", err)
	}
	a, err := engine.FetchAction(ctx, w.blobs, l.action)
	if err != nil {
		return err
	}
	log, end := w.openLog(l)
	fmt.Fprintln(log, "gavel: this result was finished before the build was awarded; its log was not kept")
	started := l.started
	err = w.begin(ctx, l, &started)()
	end(ctx, err == nil)
	if err != nil {
		return err
	}
	p := &Product{Action: a, Manifest: m, Started: time.UnixMilli(from.Opening.StartedWallMillis), Finished: time.UnixMilli(from.Opening.FinishedWallMillis)}
	p.ran = ranFor(&from.Opening)
	if len(from.Opening.Rows) > 0 { // the commitment in the bid covers them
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
	w.log.Info("hands a finished result over", "build", full(l.build), "lease", short(l.id), "from", filepath.Base(filepath.Dir(outputs)))
	return nil
}
