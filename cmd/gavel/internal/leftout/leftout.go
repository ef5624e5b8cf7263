// Package leftout tells people which workers a pool leaves without work for their sandbox profile, or would.
package leftout

import (
	"context"
	"maps"
	"slices"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/protocol/profiles"
	"gavel/internal/protocol/sizing"
	"gavel/raftfsm/build"
)

// Say prints each reason why workers are left out, with their names.
func Say(term *cli.Terminal, workers []*client.Worker) {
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

// Foretell returns a worker that has not registered, with the builds that it will not get. A pool that still follows its first
// workers will take this one into account.
func Foretell(ctx context.Context, f *client.Farm, self client.Worker, s build.Sandbox) *client.Worker {
	info, _ := f.Info(ctx) // the running worker logs the same
	for _, pool := range info.GetPools() {
		p, _ := build.ParseProfile(pool.SandboxProfile)
		rules := sizing.Rules(pool)
		if why := profiles.LeftOut(s, self.Platforms, pool.Name, rules.Lane, p); why != "" && serves(&self, rules) && !pool.ProfileOpen && !pool.Closed {
			self.LeftOut = append(self.LeftOut, why)
		}
	}
	return &self
}

// AtSwitch says which workers the rules with profiles would leave without work. The farm state knows no profiles
// before these rules, so it asks the coordinators what their connected workers have said.
func AtSwitch(ctx context.Context, term *cli.Terminal, f *client.Farm, info *gavelv1.InfoResponse) {
	workers, err := f.Workers(ctx)
	cluster, failed := f.Farm().Cluster(ctx, &gavelv1.ClusterRequest{})
	if err != nil || failed != nil {
		term.Say("the farm has not said which workers are too old for rules %d: gavel worker list shows them after the switch", build.RuleOneProfile.Since())
		return
	}
	said := map[string]*gavelv1.Sandbox{}
	for _, n := range cluster.Nodes {
		maps.Copy(said, n.Sandboxes)
	}
	for _, pool := range info.Pools {
		rules := sizing.Rules(pool)
		var heard []*client.Worker
		var members []build.Offering
		for _, w := range workers {
			if m, ok := said[w.ID]; ok && serves(w, rules) && w.State != client.WorkerDraining {
				heard, members = append(heard, w), append(members, build.Offering{Sandbox: profiles.Read(m), Platforms: w.Platforms})
			}
		}
		p := build.CommonProfile(members, rules.Lane)
		for i, w := range heard {
			if why := profiles.LeftOut(members[i].Sandbox, w.Platforms, pool.Name, rules.Lane, p); why != "" {
				w.LeftOut = append(w.LeftOut, why)
			}
		}
	}
	for _, w := range workers {
		if said[w.ID] == nil && w.State != client.WorkerRemoved {
			w.LeftOut = []string{"is not connected to a coordinator of this release, so its own release is not known. An older one gets no builds from pools with prices"}
		}
	}
	if slices.ContainsFunc(workers, func(w *client.Worker) bool { return len(w.LeftOut) > 0 }) {
		term.Say("Under rules %d these workers lose work:", build.RuleOneProfile.Since())
		Say(term, workers)
	}
}
