package service

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// A requester gets what the builder has committed to, and nothing else: not before the commitment, not
// another result, not from another worker, and nobody else gets it.
func TestResultBeforeTheVerdict(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	f.server.Early = true
	p := newProject(t, "int main(){}")
	id := f.submit(p, "house")
	f.draw()
	holders, assignments := f.assignments(id)
	builder, assignment := holders[0], assignments[0]
	small, large := []byte("small"), bytes.Repeat([]byte("large"), 1000)
	m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{
		{Path: "app/a", Type: build.OutputFile, Digest: cas.Of(small).Sum(), Size: uint64(len(small))},
		{Path: "app/b", Type: build.OutputFile, Digest: cas.Of(large).Sum(), Size: uint64(len(large))},
	}}
	deliver := func(by *party, o *build.Opening, m *build.Manifest, files ...[]byte) (bool, error) {
		r, err := by.Farm().DeliverEarly(ctx, &gavelv1.DeliverEarlyRequest{Build: id[:], Lease: assignment[:], Opening: wire.Encode(o), Manifest: m.Bytes(), Files: files})
		return r.GetDelivered(), err
	}
	watched := make(chan *gavelv1.Build, 1)
	following, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for b, err := range f.requester.WatchBuild(following, id) {
			if err != nil || len(b.EarlyManifest) > 0 {
				watched <- b
				return
			}
		}
	}()

	o := f.commit(p, builder, id, assignment, m, attest.RoleBuilder)
	other := result("another binary")
	lie := *o
	lie.Summary = other.Summarise()
	var idle *party
	for _, w := range f.workers {
		if w != builder {
			idle = w
		}
	}
	for name, c := range map[string]struct {
		by   *party
		o    *build.Opening
		m    *build.Manifest
		file []byte
		want codes.Code
	}{
		"another worker":           {idle, o, m, small, codes.PermissionDenied},
		"another result":           {builder, &lie, other, []byte("another binary"), codes.InvalidArgument},
		"another manifest":         {builder, o, other, []byte("another binary"), codes.InvalidArgument},
		"a file that is no output": {builder, o, m, []byte("something else"), codes.InvalidArgument},
	} {
		if done, err := deliver(c.by, c.o, c.m, c.file); done || status.Code(err) != c.want {
			t.Errorf("%s: %v %v, want %v", name, done, err, c.want)
		}
	}
	if done, err := deliver(builder, o, m, small); done || err != nil {
		t.Errorf("without one of the outputs: %v %v", done, err)
	}
	if err := read(f.requester, ctx, small); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("a part of the result can be read: %v", err)
	}
	check(t, builder.put(ctx, large))
	if err := builder.put(ctx, []byte("something else")); err == nil {
		t.Error("a worker stored what it has not committed to")
	}
	if done, err := deliver(builder, o, m); !done || err != nil {
		t.Fatalf("delivering: %v %v", done, err)
	}
	if b := <-watched; b == nil || !bytes.Equal(b.EarlyManifest, o.Summary.Content[:]) || b.EarlyManifestBytes != o.Summary.ManifestBytes || b.Verdict != "" {
		t.Errorf("the requester is shown %v", b)
	}
	for _, raw := range [][]byte{m.Bytes(), small, large} {
		if err := read(f.requester, ctx, raw); err != nil {
			t.Errorf("the requester cannot read the result: %v", err)
		}
		if err := read(f.stranger, ctx, raw); !errors.Is(err, cas.ErrNotFound) {
			t.Errorf("a stranger reads the result: %v", err)
		}
	}
	if b, err := f.stranger.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]}); err != nil || b.EarlyManifest != nil {
		t.Errorf("a stranger is shown %v %v", b, err)
	}

	f.draw()
	validators, seats := f.assignments(id)
	if err := read(validators[0], ctx, small); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("a validator reads the result: %v", err)
	}
	f.commit(p, validators[0], id, seats[0], m, attest.RoleValidator)
	f.openAll()
	if b, err := f.requester.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]}); err != nil || b.Verdict != "agreed" || b.EarlyManifest != nil {
		t.Errorf("after the verdict: %v %v", b, err)
	}
	if _, err := deliver(builder, o, m); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("delivered after the verdict: %v", err)
	}
}

// Where others build for prices, and where the farm was not told to, nobody gets a result before the
// verdict.
func TestNoEarlyResultElsewhere(t *testing.T) {
	f := newFarm(t)
	p := newProject(t, "int main(){}")
	id := f.submit(p, "house")
	f.draw()
	holders, assignments := f.assignments(id)
	m := result("binary")
	o := f.commit(p, holders[0], id, assignments[0], m, attest.RoleBuilder)
	_, err := holders[0].Farm().DeliverEarly(t.Context(), &gavelv1.DeliverEarlyRequest{Build: id[:], Lease: assignments[0][:], Opening: wire.Encode(o), Manifest: m.Bytes()})
	if status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a farm without early results takes one: %v", err)
	}
	for a := range holders[0].Work(t.Context()) {
		for _, l := range a.Leases {
			if l.Early {
				t.Error("the worker is asked for one")
			}
		}
		break
	}
}

// Results of ended builds are forgotten while others watch their builds: neither waits for the other.
func TestEarlyResultsAreForgotten(t *testing.T) {
	f := newFarm(t)
	f.server.Early = true
	id := f.submit(newProject(t, "int main(){}"), "house")
	f.server.Blobs.storeEarly(id, early{worker: build.ID{1}})
	stop := make(chan struct{})
	var watchers sync.WaitGroup
	for range 4 {
		watchers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					f.server.ViewFor(f.requester.ID(), &build.Build{ID: id})
					f.Apply(f.Command(fsmtest.Nobody, build.TypeTick, &build.Tick{ElapsedMillis: 1}))
				}
			}
		})
	}
	for i := range 3 * maxEarly {
		f.server.Blobs.storeEarly(build.ID{1, byte(i), byte(i >> 8)}, early{worker: build.ID{1}})
	}
	close(stop)
	watchers.Wait()
	if _, ok := f.server.Blobs.early.lookup(id); !ok || len(f.server.Blobs.early.builds) > maxEarly {
		t.Errorf("%d results are known, and that of a running build is %v", len(f.server.Blobs.early.builds), ok)
	}
}
