package client

import (
	"context"
	"encoding/hex"
	"fmt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/raftfsm/build"
)

// Listed is a build in the list of a whole farm, as anybody may see it.
type Listed struct {
	Build     string `json:"build"`
	Requester string `json:"requester"`
	Pool      string `json:"pool"`
	// State says how far the build is, and Verdict how it ended. Verdict is empty before that.
	State   string `json:"state"`
	Verdict string `json:"verdict"`
	// Status is how the command of the delivered result ended, and ExitCode its exit status.
	Status   string  `json:"status,omitempty"`
	ExitCode *uint32 `json:"exit_code,omitempty"`
	Worker   string  `json:"worker,omitempty"` // the builder
	// RunMillis is how long the command took. Doing says what happens to a build that is not
	// over, and for how long.
	RunMillis int64  `json:"run_millis,omitempty"`
	Doing     string `json:"doing,omitempty"`
}

// List returns the newest builds of all accounts, at most n, the newest first. With running
// set, it leaves out those that have settled. The farm lists no build for ever.
func (f *Farm) List(ctx context.Context, n int, running bool) ([]*Listed, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, fmt.Errorf("asking for the farm's time: %w", refusal.Plain(err))
	}
	out, seen := []*Listed{}, make(map[string]bool)
	for skip := uint32(0); ; skip += maxListedBuilds / 2 { // pages overlap, as new builds come meanwhile
		list, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: maxListedBuilds, Skip: skip})
		if err != nil {
			return nil, fmt.Errorf("asking for the farm's builds: %w", refusal.Plain(err))
		}
		for _, b := range list.Builds {
			if seen[string(b.Id)] || running && b.State == build.Settled.String() {
				continue
			}
			seen[string(b.Id)] = true
			if out = append(out, listed(b, info.FarmMillis)); len(out) == n {
				return out, nil
			}
		}
		if len(list.Builds) < maxListedBuilds {
			return out, nil
		}
	}
}

func listed(b *gavelv1.Build, farmMillis int64) *Listed {
	l := &Listed{
		Build: hex.EncodeToString(b.Id), Requester: b.RequesterName, Pool: b.Pool, State: b.State, Verdict: b.Verdict, Status: b.Status, Worker: b.Winner, RunMillis: b.RunMillis,
		Doing: sinceWhen(b, farmMillis),
	}
	if why := b.GetWaiting().GetReasons(); len(why) > 0 {
		l.Doing = why[0]
	}
	if b.Delivered {
		l.ExitCode = &b.ExitCode
	}
	return l
}
