//go:build linux

package worker

import (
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
// A worker that has joined before tries once, because the farm may have forgotten it. Without an answer it starts all
// the same, and then waits as every worker does.
func (n *newcomer) joinWhenTheFarmAnswers(ctx context.Context, term *cli.Terminal, v *invitation.Invitation) error {
	old, err := worker.ReadConfig(filepath.Join(n.dir, ConfigName))
	joined := err == nil // n.join reports a configuration that cannot be read
	if joined {
		v.Addresses = n.knownAddresses(slices.Concat(v.Addresses, old.Endpoints))
	}
	pause := retry.Backoff{First: 250 * time.Millisecond, Most: 5 * time.Second}
	for said := false; ; said = true {
		err := n.joinWhenThereIsRoom(ctx, term, v)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil || cli.StatusOf(err) != client.ExitNoFarm:
			return err
		case joined:
			return nil
		case !said:
			term.Say("waits for a coordinator, and joins when one answers: %v", err)
		}
		if !pause.Pause(ctx) {
			return ctx.Err()
		}
	}
}

// knownAddresses returns the given addresses and those of the coordinators that the worker has last seen, each once.
// All coordinators that an invitation names may have been replaced.
func (n *newcomer) knownAddresses(given []string) []string {
	o := api.Options{Endpoints: given, Rosters: farmdir.Dir(n.dir).Remembered()}
	all := slices.Compact(slices.Sorted(slices.Values(o.Addresses())))
	return all[:min(len(all), api.MaxEndpoints)]
}
