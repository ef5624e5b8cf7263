package client

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display"
	"gavel/raftfsm/build"
)

// Listed is the public view of a build in the farm-wide build list.
type Listed struct {
	Build     string `json:"build"`
	Requester string `json:"requester"`
	Pool      string `json:"pool"`
	// State is the build's current state. Verdict says how the build ended, and is empty until then.
	State   string `json:"state"`
	Verdict string `json:"verdict"`
	// Status is how the command of the delivered result ended, and ExitCode its exit status.
	Status   string  `json:"status,omitempty"`
	ExitCode *uint32 `json:"exit_code,omitempty"`
	Worker   string  `json:"worker,omitempty"` // the builder
	// RunMillis is how long the command took. Doing describes an unfinished build: its current activity, or the reason why it waits.
	RunMillis int64  `json:"run_millis,omitempty"`
	Doing     string `json:"doing,omitempty"`
	// Submitted is an estimate, because it is computed from the farm's clock, which stops while the farm is down.
	Submitted time.Time `json:"-"`

	view *gavelv1.Build
}

// OverviewOf returns the overview of a build that List has returned: whether the command succeeded, and how well
// other machines checked the result. The overview includes the command only if this account may read the command.
func (f *Farm) OverviewOf(ctx context.Context, l *Listed) *display.Overview {
	return f.overviewOf(ctx, l.view)
}

func submittedAt(b *gavelv1.Build, farmMillis int64) time.Time {
	return time.Now().Add(time.Duration(b.SubmittedMillis-farmMillis) * time.Millisecond)
}

// List returns up to n of the newest builds of all accounts, newest first. If `running` is true, settled builds
// are omitted. The farm does not list old builds.
func (f *Farm) List(ctx context.Context, n int, running bool) ([]*Listed, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, fmt.Errorf("asking for the farm's time: %w", refusal.Plain(err))
	}
	out, seen := []*Listed{}, make(map[string]bool)
	for skip := uint32(0); ; skip += ListedBuilds / 2 { // pages overlap, because new builds may arrive meanwhile
		list, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: ListedBuilds, Skip: skip})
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
		if len(list.Builds) < ListedBuilds {
			return out, nil
		}
	}
}

func listed(b *gavelv1.Build, farmMillis int64) *Listed {
	l := &Listed{
		Build: hex.EncodeToString(b.Id), Requester: b.RequesterName, Pool: b.Pool, State: b.State, Verdict: b.Verdict, Status: b.Status, Worker: b.Winner, RunMillis: b.RunMillis,
		Doing: describeProgress(b, farmMillis), Submitted: submittedAt(b, farmMillis), view: b,
	}
	if why := b.GetWaiting().GetReasons(); len(why) > 0 {
		l.Doing = why[0]
	}
	if b.Delivered {
		l.ExitCode = &b.ExitCode
	}
	return l
}
