package cluster

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// removeCommand returns the command gavel cluster remove.
func removeCommand() *cobra.Command {
	var reason string
	var detach bool
	c := connect.Command(&cobra.Command{
		Use:   "remove NAME",
		Short: "take a coordinator out of the farm for good",
		Long: `Takes a coordinator out of the farm for good, whether it runs or is lost. This
needs the admin's key, and a majority of the coordinators must run.

  gavel cluster remove coordinator-1 --farm farm

The others make a new group key, and the command returns when that is in use.
Builds go on meanwhile. A removed coordinator that runs serves the builds that
began with it, and then stops by itself. Soon after another change of members,
the command first waits until those that stay have copied the blobs they lack.

To replace a coordinator, remove it and let a machine with an empty directory
join. The new one may have the same name and address.`,
		Args: cli.Wants("NAME"),
	}, connect.Admin, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		if !build.ValidReason(reason) {
			return cli.Usage("--reason must be one line of at most %d bytes", build.MaxReasonBytes)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		who, err := awaitRemovable(ctx, f, call.Term, call.Args[0])
		if err != nil {
			return err
		}
		if _, err := f.Do(ctx, build.TypeRemove, &build.Remove{Member: build.ID(who.Id), Reason: reason}); err != nil {
			return cli.NotDone(who.Name+" was not removed", err)
		}
		if detach {
			return nil
		}
		return awaitRemoval(ctx, f, call.Term, who)
	})
	c.Flags().StringVar(&reason, "reason", "", "why you do it, a sentence for the log")
	c.Flags().BoolVar(&detach, "detach", false, "do not wait until the new group key is in use")
	return c
}

// awaitRemovable waits until the named coordinator can be removed without losing data, and returns its status.
func awaitRemovable(ctx context.Context, f *client.Farm, term *cli.Terminal, name string) (who *gavelv1.NodeStatus, err error) {
	err = await(ctx, f, term, func(v *clusterView) (_ string, err error) {
		if who, err = v.removable(name); err != nil {
			return "", cli.Refused(err)
		}
		return v.copiesFrom(who), nil
	})
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%s was not removed: %w", name, ctx.Err())
	}
	return who, err
}

// copiesFrom returns a message that names a member that may still need blobs from the given coordinator's store, or ""
// if there is no such member.
//
// Each blob is written to a majority of the coordinators, so it survives one removal. It survives a second removal only
// if it was copied in between.
func (v *clusterView) copiesFrom(who *gavelv1.NodeStatus) string {
	if !stands(who, raftfsm.StandingMember) || who.State == unreachable || who.StoreTrouble != "" {
		return ""
	}
	for _, n := range v.nodes {
		if n != who && stands(n, raftfsm.StandingMember) && n.StoreBehind {
			return n.Name + " must first copy the blobs that it lacks since the last change of members"
		}
	}
	return ""
}

// removable returns the status of the named coordinator. It returns an error if the remaining coordinators would have
// no majority without it.
func (v *clusterView) removable(name string) (who *gavelv1.NodeStatus, _ error) {
	if !build.Rules(v.info.Rules).Has(build.RuleMembersChange) {
		return nil, fmt.Errorf("changing the coordinators needs rules version %d or newer: run gavel cluster rules newest first", build.RuleMembersChange.Since())
	}
	var names, away []string
	stay := 0
	for _, n := range v.nodes {
		names = append(names, n.Name)
		if n.Name == name && len(n.Id) == len(build.ID{}) && (who == nil || stands(who, raftfsm.StandingLeaving)) {
			who = n
		}
		if n.Name != name && stands(n, raftfsm.StandingMember) {
			stay++
			if n.State == unreachable {
				away = append(away, n.Name)
			}
		}
	}
	switch {
	case who == nil:
		return nil, fmt.Errorf("there is no coordinator %q; the farm has %s", name, strings.Join(names, ", "))
	case stands(who, raftfsm.StandingMember) && stay > 0 && 2*len(away) >= stay:
		return nil, fmt.Errorf("%s was not removed, because the other coordinators would have no majority. These coordinators do not answer: %s. Start or remove them first", name, strings.Join(away, ", "))
	}
	return who, nil
}

func awaitRemoval(ctx context.Context, f *client.Farm, term *cli.Terminal, who *gavelv1.NodeStatus) error {
	return await(ctx, f, term, func(v *clusterView) (string, error) {
		i := slices.IndexFunc(v.nodes, func(n *gavelv1.NodeStatus) bool { return bytes.Equal(n.Id, who.Id) })
		switch {
		case !v.info.Ready || i >= 0 && stands(v.nodes[i], raftfsm.StandingRemoving):
			return "the other coordinators make a new group key", nil
		case i >= 0 && stands(v.nodes[i], raftfsm.StandingMember):
			return "", fmt.Errorf("%s was not removed and stays a member: %s", who.Name, v.info.LastHandover)
		case i >= 0 && v.nodes[i].Votes:
			return who.Name + " still votes in Raft", nil
		case who.State == unreachable:
			term.Say("%s is removed", who.Name)
		default:
			term.Say("%s is removed. Leave it running: it stops by itself when the builds that began with it have ended. Then delete its keys", who.Name)
		}
		return "", nil
	})
}
