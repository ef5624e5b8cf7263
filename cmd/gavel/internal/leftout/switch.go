package leftout

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/toolclass"
	"gavel/internal/protocol/profiles"
	"gavel/internal/protocol/sizing"
	"gavel/raftfsm/build"
)

// AtSwitch prints which release each worker runs, and which workers would get no builds after a switch to the given
// rules version. It only informs: it neither prompts nor prevents the switch.
func AtSwitch(ctx context.Context, term *cli.Terminal, f *client.Farm, info *gavelv1.InfoResponse, to build.Rules) {
	workers, err := f.Workers(ctx)
	cluster, failed := f.Farm().Cluster(ctx, &gavelv1.ClusterRequest{})
	if err = cmp.Or(err, failed); err == nil {
		said := map[string]*gavelv1.Sandbox{}
		for _, n := range cluster.Nodes {
			maps.Copy(said, n.Sandboxes)
		}
		err = printSwitchEffects(term, info, to, workers, said)
	}
	if err != nil {
		term.Say("the farm has not said which workers lose work under rules %d (%v): gavel worker list shows them after the switch", to, err)
	}
}

// printSwitchEffects prints which gavel release each worker runs, and which workers would get no builds under the rules
// version `to`.
//
// The map `said` has the sandbox that each connected worker has described to its coordinator, by the worker's id. Under
// older rules this is the only source of a worker's release and sandbox profile, because the replicated state stores
// neither.
func printSwitchEffects(term *cli.Terminal, info *gavelv1.InfoResponse, to build.Rules, workers []*client.Worker, said map[string]*gavelv1.Sandbox) error {
	workers = slices.DeleteFunc(workers, func(w *client.Worker) bool { return w.State == client.WorkerRemoved })
	if len(workers) == 0 {
		return nil
	}
	sayReleases(term, workers, said)
	if !build.Rules(info.Rules).Has(build.RuleOneProfile) && to.Has(build.RuleOneProfile) {
		noteProfiles(info, workers, said)
	}
	if err := toolclass.NoteLosers(info, to, workers); err != nil {
		return err
	}
	if !slices.ContainsFunc(workers, func(w *client.Worker) bool { return len(w.LeftOut) > 0 }) {
		term.Say("Under rules %d no worker loses work", to)
		return nil
	}
	term.Say("Under rules %d these workers are left without work:", to)
	Say(term, workers)
	return nil
}

// sayReleases prints a line for each release, with the workers that run it.
func sayReleases(term *cli.Terminal, workers []*client.Worker, said map[string]*gavelv1.Sandbox) {
	names := map[string][]string{}
	for _, w := range workers {
		release := cmp.Or(w.Release, said[w.ID].GetRelease())
		names[release] = append(names[release], w.Name)
	}
	for _, release := range slices.Sorted(maps.Keys(names)) {
		which := "release " + release
		if release == "" {
			which = "an unknown release"
		}
		term.Say("Workers of %s: %s", which, strings.Join(names[release], ", "))
	}
}

// noteProfiles marks the workers that would get no builds once each pool demands one sandbox profile. A profile
// identifies how a sandbox behaves, and a pool starts with one that is common among its workers. The reason is appended
// to each such worker's field LeftOut.
//
// The map `said` has the sandbox that each connected worker has reported, by the worker's id. For a worker that the map
// lacks, LeftOut is replaced by a note that its release is unknown.
func noteProfiles(info *gavelv1.InfoResponse, workers []*client.Worker, said map[string]*gavelv1.Sandbox) {
	for _, pool := range info.Pools {
		rules := sizing.Rules(pool)
		var heard []*client.Worker
		var members []build.Offering
		for _, w := range workers {
			if m, ok := said[w.ID]; ok && serves(w, rules) && w.State != client.WorkerDraining && w.State != client.WorkerSick {
				heard, members = append(heard, w), append(members, build.Offering{Sandbox: profiles.Read(m), Platforms: w.Platforms})
			}
		}
		p := build.CommonProfile(members, rules.Lane)
		for i, w := range heard {
			if why := profiles.LeftOut(members[i].Sandbox, w.Platforms, pool.Name, rules.Lane, p, slices.Values(members)); why != "" {
				w.LeftOut = append(w.LeftOut, why)
			}
		}
	}
	for _, w := range workers {
		if said[w.ID] == nil {
			w.LeftOut = []string{"is not connected to a coordinator of this release, so its own release is not known. An older one gets no builds from pools with prices"}
		}
	}
}
