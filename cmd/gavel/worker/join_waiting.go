//go:build linux

package worker

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/worker"
)

// joinWhenTheFarmAnswers joins, and tries again while no coordinator answers, until ctx ends.
//
// A worker that has joined before joins again, because the farm may have forgotten it. It starts also if no coordinator
// answers, so then the tries go on in the background.
func (n *newcomer) joinWhenTheFarmAnswers(ctx context.Context, term *cli.Terminal, v *invitation.Invitation) error {
	joined, err := n.tryToJoin(ctx, term, *v)
	if ctx.Err() != nil || !unanswered(err) {
		return cmp.Or(ctx.Err(), err)
	}
	if !joined {
		term.Say("waits for a coordinator, and joins when one answers: %v", err)
		return n.keepJoining(ctx, term, v)
	}
	go func() {
		if err := n.keepJoining(ctx, term, v); err != nil && ctx.Err() == nil {
			term.Say("warning: the invitation does not work now: %v. If the farm has forgotten this worker, it gets no work until you restart it with a new invitation", err)
		}
	}()
	return nil
}

// keepJoining tries to join until a coordinator answers, or ctx ends.
func (n *newcomer) keepJoining(ctx context.Context, term *cli.Terminal, v *invitation.Invitation) error {
	for pause := (retry.Backoff{First: 250 * time.Millisecond, Most: 5 * time.Second}); pause.Pause(ctx); {
		if _, err := n.tryToJoin(ctx, term, *v); !unanswered(err) {
			return cmp.Or(ctx.Err(), err)
		}
	}
	return ctx.Err()
}

// tryToJoin reports whether the worker had joined before. Such a worker also tries the addresses that it knows now.
func (n *newcomer) tryToJoin(ctx context.Context, term *cli.Terminal, v invitation.Invitation) (joined bool, err error) {
	old, err := worker.ReadConfig(filepath.Join(n.dir, ConfigName))
	if joined = err == nil; joined { // n.join reports a configuration that cannot be read
		v.Addresses = n.knownAddresses(slices.Concat(v.Addresses, old.Endpoints))
	}
	return joined, n.joinWhenThereIsRoom(ctx, term, &v)
}

func unanswered(err error) bool { return err != nil && cli.StatusOf(err) == client.ExitNoFarm }

// knownAddresses returns the given addresses and those of the coordinators that the worker has last seen, each once.
// All coordinators that an invitation names may have been replaced.
func (n *newcomer) knownAddresses(given []string) []string {
	o := api.Options{Endpoints: given, Rosters: farmdir.Dir(n.dir).Remembered()}
	all := slices.Compact(slices.Sorted(slices.Values(o.Addresses())))
	return all[:min(len(all), api.MaxEndpoints)]
}
