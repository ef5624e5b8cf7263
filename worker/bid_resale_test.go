package worker

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

func sellsFinished(c *Config) {
	price := Amount(escrow.One / 5)
	c.FinishedPrice = &price
}

// auctionFor is an auction of the bench's own action, for another build of it.
func (b *bench) auctionFor(name string) (*gavelv1.Auction, *gavelv1.Lease) {
	a, l := auction(name), b.assignment("lease of "+name, true)
	a.ActionDigest, l.Build = l.ActionDigest, a.Build
	return a, l
}

// buildOnce builds the bench's action once, so that the worker has its result.
func (b *bench) buildOnce(name string) assignment {
	b.t.Helper()
	l := b.parsed(b.assignment(name, false))
	if err := b.w.executor.serve(b.t.Context(), l); err != nil {
		b.t.Fatal(err)
	}
	return l
}

// lose deletes a kept result, as a broken disk would.
func (b *bench) lose(assignment build.ID) {
	b.t.Helper()
	if err := errors.Join(b.stateDB.Delete(bucketAttempts, assignment), os.RemoveAll(b.w.kept.path(assignment))); err != nil {
		b.t.Fatal(err)
	}
}

// promiseAndLose bids with a finished result and then loses it. It returns the auction and
// the winner's assignment.
func (b *bench) promiseAndLose() (*gavelv1.Auction, *gavelv1.Lease) {
	b.t.Helper()
	first := b.buildOnce("first")
	a, granted := b.auctionFor("second")
	if err := b.bid(a, 0); err != nil {
		b.t.Fatal(err)
	}
	b.lose(first.id)
	return a, granted
}

// tidyAt runs the housekeeping at a given time, while the farm names some builds.
func (b *bench) tidyAt(at time.Time, busy ...build.ID) {
	b.t.Helper()
	named := make(map[build.ID]bool)
	for _, id := range busy {
		named[id] = true
	}
	if err := b.w.kept.tidy(at, nil, named); err != nil {
		b.t.Fatal(err)
	}
}

// keeps says whether a result is kept.
func (b *bench) keeps(assignment build.ID) bool {
	b.t.Helper()
	found, err := b.stateDB.Get(bucketAttempts, assignment, &attemptRecord{})
	_, gone := b.w.kept.readResult(assignment)
	if err != nil || found != (gone == nil) {
		b.t.Fatalf("record and files disagree: %v, %v, %v", found, err, gone)
	}
	return found
}

// A worker that has built an action before bids with the finished result. If it wins, it
// commits to exactly what its bid promised, without building again, and also after a
// restart.
func TestFinishedResultIsBidAndHandedOver(t *testing.T) {
	b := newBench(t, sellsFinished)
	first := b.buildOnce("first")
	a, granted := b.auctionFor("second")
	a.Rules, granted.Rules, granted.Salts = uint32(build.NewestRules), uint32(build.NewestRules), true
	if err := b.bid(a, 0); err != nil {
		t.Fatal(err)
	}
	b.restart()
	b.checkBids("second")
	opened := b.farm.of(build.TypeReveal)[0].(*build.Reveal)
	if opened.Result == (build.ID{}) || opened.Price != escrow.One/5 || opened.FinishMillis > 100+auctionMillis+finishMillis {
		t.Fatalf("the bid opened as %+v: want a finished result at its price and at once", opened)
	}
	l := b.parsed(granted)
	if err := b.w.executor.serve(t.Context(), l); err != nil {
		t.Fatal(err)
	}
	commits := b.commits()
	made := commits[len(commits)-1]
	if made.Commitment != opened.Result {
		t.Fatal("the winner committed to something else than its bid promised")
	}
	if n := b.runner.count(); n != 1 {
		t.Errorf("built %d times, want once", n)
	}
	if len(b.farm.of(build.TypeStart)) != 2 {
		t.Error("the farm did not hear that the lease began")
	}
	o := b.opening(made)
	if o.Commitment(b.cluster, b.signer.ID, l.build) != made.Commitment {
		t.Error("the opening does not match")
	}
	was, err := b.w.kept.readResult(first.id)
	if err != nil {
		t.Fatal(err)
	}
	is, err := b.w.kept.readResult(l.id)
	if err != nil || is.manifest.Summarise() != was.manifest.Summarise() {
		t.Fatalf("the result handed over is another: %v", err)
	}
	if want, err := was.salted(t.Context(), build.Salt(b.cluster, l.build, b.signer.ID)); err != nil || o.Work.Salted != want || want == (build.ID{}) {
		t.Errorf("the salted digest is %x, want %x for the new build: %v", o.Work.Salted, want, err)
	}
	for _, out := range is.blobs() {
		x, errX := is.read(out)
		y, errY := was.read(out)
		if errX != nil || errY != nil || string(x) != string(y) {
			t.Errorf("%s differs from what was built: %v, %v", out.path, errX, errY)
		}
	}
	b.checkSignature(l, is.manifest, o)
}

// Without a finished result, or if its price is above the reserve, the worker bids to
// build. A recheck is always built.
func TestFinishedResultIsNotBidInVain(t *testing.T) {
	b := newBench(t, sellsFinished)
	if err := b.bid(auction("unknown action"), 0); err != nil {
		t.Fatal(err)
	}
	b.checkBids("unknown action")
	b.buildOnce("first")
	dear, _ := b.auctionFor("dear")
	dear.Reserve = int64(escrow.One / 10)
	if err := b.bid(dear, 0); err != nil {
		t.Fatal(err)
	}
	for _, r := range b.farm.of(build.TypeReveal) {
		if m := r.(*build.Reveal); m.Result != (build.ID{}) {
			t.Errorf("a bid for a slot promises a result: %+v", m)
		}
	}
	if n := len(b.farm.of(build.TypeBid)); n != 1 {
		t.Errorf("%d bids, want only that for the slot within its reserve", n)
	}
	a, granted := b.auctionFor("third")
	if err := b.bid(a, 0); err != nil {
		t.Fatal(err)
	}
	again := b.parsed(granted)
	again.again = true
	if err := b.w.executor.serve(t.Context(), again); err != nil {
		t.Fatal(err)
	}
	if n := b.runner.count(); n != 2 {
		t.Errorf("built %d times, want the recheck built too", n)
	}
}

// After an auction without an award, the promise is withdrawn. If the result is gone at the
// next auction, the worker bids to build, and builds if it wins.
func TestStalePromiseIsWithdrawn(t *testing.T) {
	b := newBench(t, sellsFinished)
	a, granted := b.promiseAndLose()
	later := auction("two")
	later.Build, later.ActionDigest = a.Build, a.ActionDigest
	if err := b.bid(later, 0); err != nil {
		t.Fatal(err)
	}
	if err := b.w.executor.serve(t.Context(), b.parsed(granted)); err != nil {
		t.Fatal(err)
	}
	if n := b.runner.count(); n != 2 {
		t.Errorf("built %d times, want once more for the slot", n)
	}
}

// A promised result was once kept for only ten minutes. But the next bidder gets the award
// when the winner fails, which may be more than the build's timeout later. It then no
// longer had its result, gave up, and paid. Now the result is kept until no award can come,
// also over a restart.
func TestPromisedResultStays(t *testing.T) {
	for name, change := range map[string]func(*gavelv1.Auction){
		"short": func(a *gavelv1.Auction) { a.TimeoutMillis = 1_000 },
		"usual": func(*gavelv1.Auction) {},
		"a day": func(a *gavelv1.Auction) { a.TimeoutMillis = build.MaxTimeoutMillis },
		"large": func(a *gavelv1.Auction) { a.InputBytes = 20 << 30 },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, sellsFinished)
			first := b.buildOnce("first")
			a, granted := b.auctionFor("second")
			change(a)
			begun := time.Now()
			if err := b.bid(a, 0); err != nil {
				t.Fatal(err)
			}
			// What the winner may take, in a new farm with prices.
			p := build.DefaultParams()
			p.MillisPerMB = build.SlowLineMillisPerMB
			longest := time.Duration(p.BiddingMillis+p.RevealMillis+a.TimeoutMillis+p.GraceMillis+int64(a.InputBytes>>20)*p.MillisPerMB) * time.Millisecond
			b.w.kept.limit = 0
			b.tidyAt(begun)
			b.tidyAt(begun.Add(longest / 2))
			b.restart()
			b.w.kept.limit = 0
			b.tidyAt(begun.Add(longest))
			if err := b.w.executor.serve(t.Context(), b.parsed(granted)); err != nil {
				t.Fatal(err)
			}
			if n := len(b.farm.of(build.TypeAbandon)); n != 0 || b.runner.count() != 1 || len(b.commits()) != 2 {
				t.Fatalf("the successor gave up %d times, built %d times, committed %d times", n, b.runner.count()-1, len(b.commits())-1)
			}
			c, err := callOf(a, 0, 0, 0, 1)
			if err != nil {
				t.Fatal(err)
			}
			b.tidyAt(time.Now().Add(c.awardWithin()))
			if b.keeps(first.id) {
				t.Error("the result stays when no award can come any more")
			}
		})
	}
}

// A promised result is kept beyond its time while the farm names the build. Once the farm
// no longer does, it is kept only for a short while, in case a coordinator lags behind.
func TestPinEndsWithTheBuild(t *testing.T) {
	b := newBench(t, sellsFinished)
	first := b.buildOnce("first")
	a, _ := b.auctionFor("second")
	a.TimeoutMillis = build.MaxTimeoutMillis
	if err := b.bid(a, 0); err != nil {
		t.Fatal(err)
	}
	won, now := build.ID(a.Build), time.Now()
	b.w.kept.limit = 0
	b.tidyAt(now, won)
	b.tidyAt(now.Add(bidAge), won)
	now = now.Add(bidAge)
	b.tidyAt(now.Add(keptAfterSettled - time.Second))
	if !b.keeps(first.id) {
		t.Fatal("the pin ended while a coordinator may lag")
	}
	now = now.Add(keptAfterSettled)
	b.tidyAt(now)
	if b.keeps(first.id) {
		t.Error("the result stays although its build is over")
	}
	if _, found, err := b.w.executor.offeredResult(won); found || err != nil {
		t.Errorf("the promise stays although its build is over: %v", err)
	}
}

// The same for a build that is over long before the promise would end.
func TestPinEndsEarly(t *testing.T) {
	b := newBench(t, sellsFinished)
	first := b.buildOnce("first")
	a, _ := b.auctionFor("second")
	a.TimeoutMillis = build.MaxTimeoutMillis
	if err := b.bid(a, 0); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	b.w.kept.limit = 0
	b.tidyAt(now, build.ID(a.Build))
	b.tidyAt(now.Add(keptAfterSettled))
	if b.keeps(first.id) {
		t.Error("the result stays although its build is over")
	}
}

// Promised results stay for days and cannot be deleted, so the worker promises no more than
// it may keep. Beyond that it bids to build.
func TestPromisesAreBounded(t *testing.T) {
	b := newBench(t, sellsFinished)
	put := func(name string, bytes int64) {
		t.Helper()
		r := attemptRecord{Build: id("build"), Action: id("action of " + name), Class: "linux/amd64", WallMillis: time.Now().UnixMilli()}
		r.Opening.Summary.Status, r.DiskBytes = build.StatusExited, bytes
		if err := b.stateDB.Put(bucketAttempts, id(name), &r); err != nil {
			t.Fatal(err)
		}
	}
	promises := func(name, result string) bool {
		t.Helper()
		a, action := auction(name), id("action of "+result)
		a.ActionDigest = action[:]
		if err := b.bid(a, 0); err != nil {
			t.Fatal(err)
		}
		c, err := b.w.bidder.offeredCommitment(id(name))
		if err != nil {
			t.Fatal(err)
		}
		return c != build.ID{}
	}
	put("half", 50)
	put("more", 51)
	put("rest", 50)
	b.w.kept.limit = 100
	for i, c := range []struct {
		result string
		want   bool
	}{{"half", true}, {"more", false}, {"half", true}, {"rest", true}, {"more", false}, {"rest", true}} {
		if got := promises(fmt.Sprint("auction ", i), c.result); got != c.want {
			t.Errorf("auction %d: the result %q is promised: %v", i, c.result, got)
		}
	}
	if n := len(b.farm.of(build.TypeBid)); n != 6 {
		t.Errorf("%d bids, want 6: those without a promise are for the slot", n)
	}
	b.w.kept.limit = 99 // as after a change of the configuration
	if promises("one too many", "half") {
		t.Error("promised although what is promised exceeds the limit")
	}
	b.w.kept.limit = 1 << 30
	err := b.stateDB.db.Update(func(tx *bolt.Tx) error {
		for i := range keptBuilds - 2 {
			key, r := id(fmt.Sprint(i)), finishedRecord{From: id(fmt.Sprint(i)), UntilMillis: 1 << 60}
			if err := tx.Bucket([]byte(bucketFinished)).Put(key[:], wire.Encode(&r)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if promises("too many", "more") || !promises("no more of them", "half") {
		t.Error("the number of promised results is not bounded")
	}
}

// If a promised result is lost, the worker gives the assignment up and never commits to
// another result.
func TestLostPromiseIsGivenUp(t *testing.T) {
	b := newBench(t, sellsFinished)
	_, granted := b.promiseAndLose()
	if err := b.w.executor.serve(t.Context(), b.parsed(granted)); err != nil {
		t.Fatal(err)
	}
	if n := len(b.farm.of(build.TypeAbandon)); n != 1 || b.runner.count() != 1 {
		t.Errorf("given up %d times and built %d times, want given up once", n, b.runner.count())
	}
}

// hooked is a state database that calls a function before each walk of the attempts.
type hooked struct {
	records
	before func()
}

func (h *hooked) Each(s bucket, fn func(build.ID, []byte) error) error {
	if s == bucketAttempts && h.before != nil {
		h.before()
	}
	return h.records.Each(s, fn)
}

// Housekeeping once read the promises first and then the results. A result that was
// promised in between was deleted, and the award cost the stake. Now either the bid comes
// first and the result stays, or the bid finds no result.
func TestTidySparesWhatIsPromisedMeanwhile(t *testing.T) {
	b := newBench(t, sellsFinished)
	h := &hooked{}
	b.wrap = func(r records) records { h.records = r; return h }
	b.restart()
	first := b.buildOnce("first")
	a, _ := b.auctionFor("second")
	now := time.Now()
	b.tidyAt(now) // the farm has just ceased to speak of it
	bid := make(chan error, 1)
	var begun atomic.Bool
	h.before = func() {
		if begun.Swap(true) {
			return // the bidder walks them too
		}
		go func() { bid <- b.bid(a, 0) }()
		select {
		case err := <-bid:
			bid <- err
		case <-time.After(200 * time.Millisecond): // it waits for tidy, as it should
		}
	}
	b.tidyAt(now.Add(keptAfterSettled))
	if err := <-bid; err != nil {
		t.Fatal(err)
	}
	c, err := b.w.bidder.offeredCommitment(id("second"))
	if err != nil {
		t.Fatal(err)
	}
	if promised := c != (build.ID{}); promised && !b.keeps(first.id) {
		t.Error("a result is promised and gone")
	}
}

func TestIsolatedResultIsNotSoldAgain(t *testing.T) {
	b := newBench(t, sellsFinished)
	first := b.assignment("first", false)
	first.Isolated = true
	if err := b.w.executor.serve(t.Context(), b.parsed(first)); err != nil {
		t.Fatal(err)
	}
	a, _ := b.auctionFor("second")
	if err := b.bid(a, 0); err != nil {
		t.Fatal(err)
	}
	b.checkBids("second")
	if opened := b.farm.of(build.TypeReveal)[0].(*build.Reveal); opened.Result != (build.ID{}) {
		t.Errorf("the bid offers a finished result: %+v", opened)
	}
}
