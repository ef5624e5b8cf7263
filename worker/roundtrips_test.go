package worker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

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

// The commitment does not wait for the start. If it comes first and is refused, both are sent again in order.
func TestCommitmentOvertakesItsStart(t *testing.T) {
	b := newBench(t, nil)
	var starts atomic.Int32
	var started atomic.Bool
	overtaken := make(chan struct{})
	b.farm.answer = func(kind build.Type, _ wire.Record) error {
		switch {
		case kind == build.TypeStart:
			<-overtaken
			starts.Add(1)
			started.Store(true)
		case kind == build.TypeCommit && !started.Load():
			close(overtaken)
			return refusal(build.CodeWrongState)
		}
		return nil
	}
	if err := b.w.workshop.serve(t.Context(), b.parsed(b.assignment("l", false))); err != nil {
		t.Fatal(err)
	}
	if len(b.commits()) != 1 || starts.Load() != 2 {
		t.Errorf("%d commitments and %d starts, want 1 and 2", len(b.commits()), starts.Load())
	}
}

// A worker that died with its result on disk, and whose start never arrived, commits without building again.
func TestStartThatACrashHasLostIsSentAgain(t *testing.T) {
	b := newBench(t, nil)
	ctx, die := context.WithCancel(t.Context())
	defer die()
	b.farm.answer = func(kind build.Type, _ wire.Record) error {
		if kind == build.TypeCommit {
			die()
		} else if kind != build.TypeStart {
			return nil
		}
		return errors.New("no cluster")
	}
	l := b.parsed(b.assignment("l", false))
	if err := b.w.workshop.serve(ctx, l); err == nil {
		t.Fatal("the assignment was served although the machine died")
	}
	b.restart()
	b.farm.answer = func(kind build.Type, _ wire.Record) error {
		if kind == build.TypeCommit && len(b.farm.of(build.TypeStart)) == 0 {
			return refusal(build.CodeWrongState)
		}
		return nil
	}
	if err := b.w.workshop.serve(t.Context(), l); err != nil || len(b.commits()) != 1 || b.runner.count() != 1 {
		t.Errorf("%d commitments after %d runs, want 1 and 1: %v", len(b.commits()), b.runner.count(), err)
	}
}

// inlineFarm answers a delivery with contents as the test says.
type inlineFarm struct {
	Farm
	stored bool
	err    error
	got    *gavelv1.DeliverRequest
}

func (f *inlineFarm) DeliverInline(_ context.Context, in *gavelv1.DeliverRequest) (bool, error) {
	f.got = in
	return f.stored, f.err
}

func TestDeliveryUploadsOnlyWhatOneCallLeaves(t *testing.T) {
	for name, c := range map[string]struct {
		farm           *inlineFarm
		uploads, calls int
	}{
		"all fits":               {&inlineFarm{stored: true}, 0, 0},
		"outputs are missing":    {&inlineFarm{}, 2, 1},
		"a released coordinator": {&inlineFarm{err: status.Error(codes.FailedPrecondition, "no manifest")}, 3, 1},
	} {
		b := newBench(t, nil)
		l := b.parsed(b.assignment("l", false))
		if err := b.w.workshop.serve(t.Context(), l); err != nil {
			t.Fatal(err)
		}
		c.farm.Farm, b.w.uploader.(*deliverer).cluster = b.farm, c.farm
		summary := b.opening(b.commits()[0]).Summary
		if err := b.w.uploader.Upload(t.Context(), upload{assignment: l.id, build: l.build, result: summary.Digest()}); err != nil {
			t.Fatal(err)
		}
		if in := c.farm.got; len(in.Files) != 2 || uint64(len(in.Manifest)) != uint64(summary.ManifestBytes) {
			t.Errorf("%s: the call has %d files and a manifest of %d bytes", name, len(in.Files), len(in.Manifest))
		}
		if b.uploads() != c.uploads || len(b.farm.delivered) != c.calls {
			t.Errorf("%s: %d uploads and %d more calls, want %d and %d", name, b.uploads(), len(b.farm.delivered), c.uploads, c.calls)
		}
	}
}

// Only the record of the attempt is written before a commitment. Durations are written when the worker stops.
func TestOneWriteBeforeACommitment(t *testing.T) {
	b := newBench(t, nil)
	writes := 0
	b.stateDB.synced = func() { writes++ }
	l := b.parsed(b.assignment("l", false))
	if err := b.w.workshop.serve(t.Context(), l); err != nil || writes != 1 {
		t.Fatalf("%d writes, want 1: %v", writes, err)
	}
	b.loop()
	b.restart()
	for _, key := range []build.ID{l.action.Sum(), platformKey("host")} {
		if past, err := b.w.bidder.estimates.durations(key); err != nil || len(past) != 1 || writes != 2 {
			t.Errorf("%d durations are known after a restart and %d writes, want 1 and 2: %v", len(past), writes, err)
		}
	}
}
