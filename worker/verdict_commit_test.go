package worker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// The commitment is to the result that was built. Its opening matches, every coordinator
// can decrypt it, and it has the worker's signature of a statement that can be derived
// again.
func TestCommitOpensAndIsSigned(t *testing.T) {
	for _, builder := range []bool{true, false} {
		t.Run(fmt.Sprint("builder ", builder), func(t *testing.T) {
			b := newBench(t, nil)
			l := b.parsed(b.assignment("l", builder))
			if err := b.w.executor.serve(t.Context(), l); err != nil {
				t.Fatal(err)
			}
			if len(b.farm.of(build.TypeStart)) != 1 {
				t.Error("the farm did not hear once that the command began")
			}
			commits := b.commits()
			if len(commits) != 1 {
				t.Fatalf("%d commits", len(commits))
			}
			o := b.opening(commits[0])
			if o.Commitment(b.cluster, b.signer.ID, l.build) != commits[0].Commitment {
				t.Error("the opening does not match the commitment")
			}
			kept, err := b.w.kept.readResult(l.id)
			m := kept.manifest
			if err != nil {
				t.Fatal(err)
			}
			if m.Summarise() != o.Summary || len(m.Outputs) != 2 {
				t.Errorf("kept %+v", m)
			}
			if text, err := kept.read(kept.blobs()[0]); err != nil || string(text) != "honest bytes bin/app" {
				t.Errorf("kept %q, %v", text, err)
			}
			b.checkSignature(l, m, o)
			if got, want := b.printed(l), map[bool]string{true: "built 2 outputs\n"}[builder]; got != want {
				t.Errorf("the log is %q, want %q; only a builder has one", got, want)
			}
			if len(b.commits()) != 1 || b.uploads() != 0 {
				t.Error("something was uploaded before the verdict")
			}
		})
	}
}

// lateRosters is a farm whose changes of members are known only after Info.
type lateRosters struct{ known, all build.Rosters }

func (r *lateRosters) Rosters() build.Rosters { return r.known }

func (r *lateRosters) Info(context.Context) (*gavelv1.InfoResponse, error) {
	r.known = r.all
	return &gavelv1.InfoResponse{}, nil
}

func TestOpeningsAreSealedToTheRosterOfTheirBuild(t *testing.T) {
	var keys []*seal.PrivateKey
	var rosters build.Rosters
	for range 3 {
		key, err := seal.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		public := key.Public()
		keys, rosters = append(keys, key), append(rosters, build.Roster{Members: []build.Coordinator{{SealKey: public[:]}}})
	}
	var id build.ID
	lodge := lodgerFor(t.Context(), id, rosters[0].Members, &lateRosters{all: rosters[1:]})
	opening := &build.Opening{Summary: build.Summary{Status: build.StatusExited}}
	for _, version := range []int{2, 0, 1} {
		lodged, err := lodge(assignment{roster: uint64(version)}, id, opening)
		if err != nil {
			t.Fatal(err)
		}
		for i, key := range keys {
			if _, err := seal.OpenLodgement(key, 0, 1, id, id, id, id, lodged); (err == nil) != (i == version) {
				t.Errorf("roster %d opens what is for roster %d: %v", i, version, err)
			}
		}
	}
	if _, err := lodge(assignment{roster: 3}, id, opening); err == nil {
		t.Error("an opening was sealed to a roster that does not exist")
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
	if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", false))); err != nil {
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
	if err := b.w.executor.serve(ctx, l); err == nil {
		t.Fatal("the assignment was served although the machine died")
	}
	b.restart()
	b.farm.answer = func(kind build.Type, _ wire.Record) error {
		if kind == build.TypeCommit && len(b.farm.of(build.TypeStart)) == 0 {
			return refusal(build.CodeWrongState)
		}
		return nil
	}
	if err := b.w.executor.serve(t.Context(), l); err != nil || len(b.commits()) != 1 || b.runner.count() != 1 {
		t.Errorf("%d commitments after %d runs, want 1 and 1: %v", len(b.commits()), b.runner.count(), err)
	}
}

// Only the record of the attempt is written before a commitment. Durations are written when the worker stops.
func TestOneWriteBeforeACommitment(t *testing.T) {
	b := newBench(t, nil)
	writes := 0
	b.stateDB.synced = func() { writes++ }
	l := b.parsed(b.assignment("l", false))
	if err := b.w.executor.serve(t.Context(), l); err != nil || writes != 1 {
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
