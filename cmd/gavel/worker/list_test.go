package worker

import (
	"context"
	"errors"
	"slices"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// refusing is a farm that refuses some of what it is asked.
type refusing struct {
	drains, stakes error
	asked          []string
}

func (r *refusing) Drain(context.Context, *client.Worker, bool) error {
	r.asked = append(r.asked, "undo")
	return r.drains
}

func (r *refusing) Do(context.Context, build.Type, wire.Record) (*gavelv1.Receipt, error) {
	r.asked = append(r.asked, "deposit")
	return nil, r.stakes
}

// Who repeats a refused gavel worker drain --undo --stake does not deposit twice.
func TestNoStakeForARefusedUndo(t *testing.T) {
	no := errors.New("no")
	for _, c := range []struct {
		farm refusing
		want []string
	}{
		{refusing{drains: no}, []string{"undo"}},
		{refusing{stakes: no}, []string{"undo", "deposit"}},
		{refusing{}, []string{"undo", "deposit"}},
	} {
		err := undrainAndStake(t.Context(), &c.farm, &client.Worker{Name: "worker-1"}, cli.Credits{Given: true, Value: 5})
		if refused := c.farm.drains != nil || c.farm.stakes != nil; (err != nil) != refused || !slices.Equal(c.farm.asked, c.want) {
			t.Errorf("asked for %q, want %q: %v", c.farm.asked, c.want, err)
		}
	}
}

func TestTheListShowsAWorkersSizeInUse(t *testing.T) {
	for want, w := range map[string]*client.Worker{
		"1.5/8cpus 2048/16384MiB": {CPUMillis: 8000, UsedCPUMillis: 1500, MemoryBytes: 16 << 30, UsedMemoryBytes: 2 << 30},
		"- -":                     {UsedCPUMillis: 1000},
	} {
		if processors, memory := sizeInUse(w); processors+" "+memory != want {
			t.Errorf("got %s %s, want %s", processors, memory, want)
		}
	}
}
