package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"gavel/api/client"
	"gavel/api/client/access"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/format"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
)

// lookPause is the time between two questions to the farm about its members.
const lookPause = 200 * time.Millisecond

// unreachable is the state of a coordinator that does not answer.
const unreachable = "unreachable"

// view is what one coordinator says of all.
type view struct {
	info  *gavelv1.InfoResponse
	nodes []*gavelv1.NodeStatus
}

// look asks for Info first, because the coordinator catches up with the leader for that.
func look(ctx context.Context, f *client.Farm) (*view, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	answer, err := f.Farm().Cluster(ctx, &gavelv1.ClusterRequest{})
	if err != nil {
		return nil, fmt.Errorf("asking the coordinators: %w", refusal.Plain(err))
	}
	return &view{info, answer.Nodes}, nil
}

func stands(n *gavelv1.NodeStatus, s raftfsm.Standing) bool { return n.Standing == s.String() }

// Changing says what a change of members waits for, or "" if none is under way.
func Changing(nodes []*gavelv1.NodeStatus) (what string) {
	for _, n := range nodes {
		switch {
		case stands(n, raftfsm.StandingCandidate) && n.State == unreachable:
			return fmt.Sprintf("%s has joined and does not answer at %s: start it, or remove it", n.Name, n.Address)
		case stands(n, raftfsm.StandingCandidate):
			return cmp.Or(n.Changing, n.Name+" catches up")
		case !stands(n, raftfsm.StandingLeaving):
			what = cmp.Or(what, n.Changing)
		}
	}
	return what
}

// Await returns when no change of members or of the group key is under way and the farm takes builds.
func Await(ctx context.Context, f *client.Farm, term *cli.Terminal) error {
	return await(ctx, f, term, func(v *view) (string, error) { return v.pending(), nil })
}

// pending says what Await waits for.
func (v *view) pending() string {
	led, margin := false, 0
	for _, n := range v.nodes {
		led = led || n.State == "leader"
		switch {
		case !n.Votes && n.Standing != "": // earlier releases tell neither, and all their nodes vote
		case n.State == unreachable:
			margin--
		default:
			margin++
		}
	}
	switch {
	case margin <= 0:
		return "no majority of the coordinators answers"
	case !led || v.info.Leader == "":
		return "no coordinator leads"
	case len(v.info.GroupKey) > 0 && !v.info.Ready:
		return v.info.Node + " catches up"
	case !v.info.Ready:
		return "the coordinators make their group key"
	}
	return cmp.Or(Changing(v.nodes), v.info.Handover)
}

// await looks at the farm until pending returns "" or an error, and says each new answer.
func await(ctx context.Context, f *client.Farm, term *cli.Terminal, pending func(*view) (string, error)) error {
	for said := make(map[string]bool); ; {
		v, err := look(ctx, f)
		if err != nil {
			return err
		}
		what, err := pending(v)
		if what == "" {
			return err
		}
		if !said[what] {
			term.Say("waiting: %s", what)
			said[what] = true
		}
		if !retry.Pause(ctx, lookPause) {
			return &cli.Exit{Code: client.ExitInterrupted, Err: errors.New("stopped waiting. The change continues; gavel cluster status shows it")}
		}
	}
}

// Connect connects in order to look at the farm. The directory of a coordinator that has
// joined has no requester, so that coordinator's key is used unless another is given.
func Connect(ctx context.Context, farm, key string) (*client.Farm, error) {
	at, err := access.Locate(farm)
	if err != nil {
		return nil, err
	}
	if at.Dir != "" && key == "" && os.Getenv(access.KeyVariable) == "" {
		if file, err := at.Dir.Read(); err == nil && file.Requester.Key == "" {
			key = at.Dir.Key(format.MachineNode)
		}
	}
	return client.ConnectAt(ctx, at, key)
}
