package audit

import (
	"bytes"
	"context"
	"io/fs"
	"testing"
	"time"

	"gavel/internal/proof/monthstate"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

type oneState struct {
	path  string
	state monthstate.State
}

func (o *oneState) Read(_ context.Context, path string, _ int64) ([]byte, error) {
	if path != o.path {
		return nil, fs.ErrNotExist
	}
	return wire.Encode(&o.state), nil
}

// The world's builds wait for certificates, and its keys change, before and after these states.
func TestAPeriodBeginsAndEndsAtAnyEpoch(t *testing.T) {
	w, err := audittest.New(audittest.Options{Seed: 3, Keys: true})
	if err != nil {
		t.Fatal(err)
	}
	s, err := w.Serve()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	r, err := raftfsm.NewReplay(w.Genesis)
	if err != nil || s.Write(dir) != nil {
		t.Fatal(err)
	}
	var states []monthstate.State
	var leaves []*logleaves.Epoch
	for _, e := range w.Entries {
		for _, item := range r.ApplyChecked(e.Index, e.Data).Items {
			if x := item.Epoch; x != nil {
				states = append(states, monthstate.State{Header: monthstate.Header{Epoch: x.Number, WallMillis: x.WallMillis}, Snapshot: r.Snapshot()})
				leaves = append(leaves, &logleaves.Epoch{Last: x.Last, Chain: logleaves.Hex(x.Chain), State: logleaves.Hex(x.State)})
			}
		}
	}
	audit := func(month time.Time, saved *oneState) *Report {
		report, err := Run(t.Context(), tlog.DirSource(dir), Options{Cluster: &w.Cluster, Period: &Period{month, saved, func(*raftfsm.State, *logleaves.Epoch) {}}})
		if err != nil {
			t.Fatal(err)
		}
		return report
	}
	for i := 0; i < len(states); i += max(1, len(states)/3) {
		after := time.UnixMilli(states[i].WallMillis + 1).UTC()
		before := after.AddDate(0, -1, 0)
		if r := audit(after, &oneState{monthstate.Path(before), states[i]}); !r.Clean() || len(r.Warnings) > 0 || r.Start.Source != FromFarm || r.Leaves != uint64(len(s.Leaves)) {
			t.Errorf("from epoch %d: %+v", i+1, r)
		}
		if r := audit(before, &oneState{monthstate.Path(before), states[i]}); !r.Clean() || len(r.Warnings) > 0 || r.Epochs > states[i].Epoch+1 {
			t.Errorf("up to epoch %d: %+v", i+1, r)
		}
	}

	middle := len(states) / 3
	honest := states[middle].Snapshot
	for at := 0; at < len(honest); at += 1 + len(honest)/60 {
		forged := bytes.Clone(honest)
		forged[at] ^= 1
		if _, err := replayFromSnapshot(w.Genesis, forged, leaves[middle]); err == nil {
			t.Errorf("a state with another byte %d of %d is accepted", at, len(honest))
		}
	}

	s.Cosigners = w.Coordinators[:1]
	if dir = t.TempDir(); s.Write(dir) != nil {
		t.Fatal("the log is not written")
	}
	after := time.UnixMilli(states[middle].WallMillis + 1).UTC()
	if r := audit(after, &oneState{monthstate.Path(after.AddDate(0, -1, 0)), states[middle]}); r.Clean() {
		t.Error("a checkpoint without a majority vouches for a state")
	}
}
