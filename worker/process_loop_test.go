package worker

import (
	"maps"
	"slices"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A whole round through the loop: bid, open, win, build, commit.
func TestLoopServesWhatIsAsked(t *testing.T) {
	b := newBench(t, nil)
	b.loop()
	a := auction("a")
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 1, Stake: 100_000_000, Auctions: []*gavelv1.Auction{a, {Auction: []byte("ill-formed")}}}
	b.farm.await(t, "the bid", func() bool { return len(b.farm.of(build.TypeBid)) == 1 })
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 2, Reveals: [][]byte{a.Auction}}
	b.farm.await(t, "the opening", func() bool { return len(b.farm.of(build.TypeReveal)) == 1 })
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 3, Leases: []*gavelv1.Lease{b.assignment("l", true), {}}}
	b.farm.await(t, "the commitment", func() bool { return len(b.commits()) == 1 })
}

// An uploader holds an assignment too: it is renewed for as long as the upload waits.
func TestUploaderKeepsItsAssignment(t *testing.T) {
	b := newBench(t, nil)
	o := b.serve("l", false)
	var r attemptRecord
	if _, err := b.stateDB.Get(bucketAttempts, id("l"), &r); err != nil {
		t.Fatal(err)
	}
	r.LeaseMillis = 30 // a tenth of a second passes in no time
	if err := b.stateDB.Put(bucketAttempts, id("l"), &r); err != nil {
		t.Fatal(err)
	}
	d := b.w.uploader.(*deliverer)
	var releases []func()
	for range uploadsAtOnce {
		release, err := d.slots.take(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		releases = append(releases, release)
	}
	done := make(chan error, 1)
	go func() {
		done <- d.Upload(t.Context(), upload{assignment: id("l"), build: id("build"), result: o.Summary.Digest()})
	}()
	b.farm.await(t, "three heartbeats", func() bool { return len(b.farm.of(build.TypeHeartbeat)) >= 3 })
	for _, release := range releases {
		release()
	}
	if err := <-done; err != nil || len(b.farm.delivered) != 1 {
		t.Errorf("delivered %d: %v", len(b.farm.delivered), err)
	}
}

func TestRefusals(t *testing.T) {
	// A commitment in the wrong state may have overtaken its start, so it is sent once more.
	for code, want := range map[build.Code]int{build.CodeWrongState: 2, build.CodeStale: 1, build.CodeBusy: 3, build.CodeNotReady: 3} {
		b := newBench(t, nil)
		tries := 0
		b.farm.answer = func(kind build.Type, _ wire.Record) error {
			if kind != build.TypeCommit {
				return nil
			}
			if tries++; tries <= 2 {
				return refusal(code)
			}
			return nil
		}
		if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", false))); err != nil {
			t.Fatal(err)
		}
		if tries != want {
			t.Errorf("code %d: sent %d times, want %d", code, tries, want)
		}
	}
}

// serve fulfils an assignment and returns its opening.
func (b *bench) serve(name string, builder bool) *build.Opening {
	b.t.Helper()
	if err := b.w.executor.serve(b.t.Context(), b.parsed(b.assignment(name, builder))); err != nil {
		b.t.Fatal(err)
	}
	c := b.commits()
	return b.opening(c[len(c)-1])
}

func TestInputsThatCameAreNotFetched(t *testing.T) {
	for _, sent := range []bool{true, false} {
		b := newBench(t, nil)
		a := &gavelv1.Assignments{Registered: true, Leases: []*gavelv1.Lease{b.assignment("l", true)}, Inputs: [][]byte{[]byte("no input")}}
		if sent {
			a.Inputs = slices.AppendSeq(a.Inputs, maps.Values(b.store.blobs))
		}
		b.loop()
		b.farm.feed <- a
		b.farm.await(t, "the commitment", func() bool { return len(b.commits()) > 0 })
		if n := b.fetches.Load(); (n == 0) != sent {
			t.Errorf("inputs were sent: %v, and the worker fetched %d times", sent, n)
		}
	}
}
