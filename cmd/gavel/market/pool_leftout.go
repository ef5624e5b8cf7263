package market

import (
	"context"
	"maps"
	"slices"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
)

// This file reports which workers get no builds from a pool, or would get none, because they lack the pool's sandbox
// profile.

// SayLeftOut prints each reason why workers get no builds, with the names of those workers.
func SayLeftOut(term *cli.Terminal, workers []*client.Worker) {
	names := map[string][]string{}
	for _, w := range workers {
		for _, why := range w.LeftOut {
			names[why] = append(names[why], w.Name)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(names)) {
		who := strings.Join(names[why], ", ")
		if len(names[why]) > 1 {
			who = "each of " + who
		}
		term.Say("%s", cli.Visible(who+" "+why))
	}
}

func serves(w *client.Worker, pool *build.Pool) bool {
	return w.State != client.WorkerRemoved && (&build.Worker{Pool: w.Pool, Operator: w.Operator, Class: w.Class}).In(pool)
}

// ForetellLeftOut predicts which pools will give no builds to a worker that has not registered yet. self is that worker, and s
// describes its sandbox. It returns a copy of self with the reasons in the field LeftOut.
//
// It skips a pool that has not yet fixed how its sandboxes must behave (its sandbox profile), because that pool will
// adapt to the new worker.
func ForetellLeftOut(ctx context.Context, f *client.Farm, self client.Worker, s build.Sandbox) *client.Worker {
	info, _ := f.Info(ctx) // the running worker logs the same
	workers, _ := f.Workers(ctx)
	for _, pool := range info.GetPools() {
		p, _ := build.ParseProfile(pool.SandboxProfile)
		rules := buildsize.Rules(pool)
		var members []build.Offering
		for _, w := range workers {
			if serves(w, rules) && w.State != client.WorkerDraining {
				members = append(members, build.Offering{Sandbox: display.ReadSandbox(&gavelv1.Sandbox{Profiles: w.Profiles}), Platforms: w.Platforms})
			}
		}
		if why := display.WhyLeftOut(s, self.Platforms, pool.Name, rules.Lane, p, slices.Values(members)); why != "" && serves(&self, rules) && !pool.ProfileOpen && !pool.Closed {
			self.LeftOut = append(self.LeftOut, why)
		}
	}
	return &self
}
