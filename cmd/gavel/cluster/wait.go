package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
)

// pollPause is the interval at which the farm is polled for the state of its coordinators.
const pollPause = 200 * time.Millisecond

// unreachable is the state of a coordinator that does not answer.
const unreachable = "unreachable"

// clusterView is the state of all coordinators, as one coordinator reports it.
type clusterView struct {
	info  *gavelv1.InfoResponse
	nodes []*gavelv1.NodeStatus
}

// fetchView asks a coordinator for the state of all coordinators. It calls Info first, because that call makes the
// coordinator catch up with the leader.
func fetchView(ctx context.Context, f *client.Farm) (*clusterView, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	answer, err := f.Farm().Cluster(ctx, &gavelv1.ClusterRequest{})
	if err != nil {
		return nil, fmt.Errorf("asking the coordinators: %w", refusal.Plain(err))
	}
	return &clusterView{info, answer.Nodes}, nil
}

func stands(n *gavelv1.NodeStatus, s raftfsm.Standing) bool { return n.Standing == s.String() }

// changing returns the reason why a change of the cluster's members is not complete, or "" if no change is under way.
func changing(nodes []*gavelv1.NodeStatus) (what string) {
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

// awaitChange blocks until the farm accepts builds and no change of its members or its group key is under way.
func awaitChange(ctx context.Context, f *client.Farm, term *cli.Terminal) error {
	return await(ctx, f, term, func(v *clusterView) (string, error) { return v.pending(), nil })
}

// pending returns the reason why awaitChange must keep waiting, or "" if there is none.
func (v *clusterView) pending() string {
	led := slices.ContainsFunc(v.nodes, func(n *gavelv1.NodeStatus) bool { return n.State == "leader" })
	answering, voters := countVoters(v.nodes)
	switch {
	case 2*answering <= voters:
		return "no majority of the coordinators answers"
	case !led || v.info.Leader == "":
		return "no coordinator leads"
	case len(v.info.GroupKey) > 0 && !v.info.Ready:
		return v.info.Node + " catches up"
	case !v.info.Ready:
		return "the coordinators make their group key"
	}
	return cmp.Or(changing(v.nodes), v.info.Handover)
}

// await polls the farm until pending returns "" or an error. It prints each distinct reason that pending returns.
func await(ctx context.Context, f *client.Farm, term *cli.Terminal, pending func(*clusterView) (string, error)) error {
	for said := make(map[string]bool); ; {
		v, err := fetchView(ctx, f)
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
		if !retry.Pause(ctx, pollPause) {
			return &cli.Exit{Code: client.ExitInterrupted, Err: errors.New("stopped waiting. The change continues; gavel cluster status shows it")}
		}
	}
}
