package market

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/internal/installedtools"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// WarnAtSwitch prints how the pay changes with a switch to the given rules version, which release each worker runs, and
// which workers would get no builds. It only informs: it neither prompts nor prevents the switch.
func WarnAtSwitch(ctx context.Context, term *cli.Terminal, f *client.Farm, info *gavelv1.InfoResponse, to build.Rules) {
	sayNewPay(term, info, to)
	workers, said, err := predict(ctx, f, info, to)
	if err != nil {
		term.Say("the farm has not said which workers lose work under rules %d (%v): gavel worker list shows them after the switch", to, err)
		return
	}
	if len(workers) == 0 {
		return
	}
	sayReleases(term, workers, said)
	if !slices.ContainsFunc(workers, isLeftOut) {
		term.Say("Under rules %d no worker loses work", to)
		return
	}
	term.Say("Under rules %d these workers are left without work:", to)
	SayLeftOut(term, workers)
}

// Losers returns the names of the workers that would lose work after a switch to the given rules version.
func Losers(ctx context.Context, f *client.Farm, info *gavelv1.InfoResponse, to build.Rules) (names []string, err error) {
	workers, _, err := predict(ctx, f, info, to)
	for _, w := range workers {
		if isLeftOut(w) {
			names = append(names, w.Name)
		}
	}
	return names, err
}

func isLeftOut(w *client.Worker) bool { return len(w.LeftOut) > 0 }

// predict returns the farm's workers. Their field LeftOut says why they would get no builds under the rules version `to`.
//
// The map `said` has the sandbox that each connected worker has described to its coordinator, by the worker's id. Under
// older rules this is the only source of a worker's release and sandbox profile, because the replicated state stores
// neither.
func predict(ctx context.Context, f *client.Farm, info *gavelv1.InfoResponse, to build.Rules) (workers []*client.Worker, said map[string]*gavelv1.Sandbox, err error) {
	workers, err = f.Workers(ctx)
	cluster, failed := f.Farm().Cluster(ctx, &gavelv1.ClusterRequest{})
	if err = cmp.Or(err, failed); err != nil {
		return nil, nil, err
	}
	said = map[string]*gavelv1.Sandbox{}
	for _, n := range cluster.Nodes {
		maps.Copy(said, n.Sandboxes)
	}
	workers = slices.DeleteFunc(workers, func(w *client.Worker) bool { return w.State == client.WorkerRemoved })
	if begins(build.RuleOneProfile, info, to) {
		noteProfiles(info, workers, said)
	}
	if begins(build.RuleArchitectures, info, to) {
		for _, pool := range info.Pools {
			noteArchitectures(buildsize.Rules(pool), workers)
		}
	}
	if begins(build.RuleSpotRate, info, to) {
		if err := noteRates(ctx, f, workers); err != nil {
			return nil, nil, err
		}
	}
	return workers, said, installedtools.NoteLosers(info, to, workers)
}

// noteArchitectures marks the workers that would run no images once a pool has one architecture: that of most of its
// parties, or of a tie the first in the alphabet.
func noteArchitectures(pool *build.Pool, workers []*client.Worker) {
	parties := map[string]map[string]bool{}
	workers = slices.DeleteFunc(slices.Clone(workers), func(w *client.Worker) bool { return !serves(w, pool) || build.ArchitectureOf(w.Class) == "" })
	for _, w := range workers {
		own := build.ArchitectureOf(w.Class)
		if parties[own] == nil {
			parties[own] = map[string]bool{}
		}
		parties[own][(&build.Worker{Operator: w.Operator, Machine: w.Machine}).DomainIn(pool)] = true
	}
	if len(parties) < 2 {
		return
	}
	common := slices.MaxFunc(slices.Sorted(maps.Keys(parties)), func(a, b string) int { return len(parties[a]) - len(parties[b]) })
	for _, w := range workers {
		if build.ArchitectureOf(w.Class) != common {
			w.LeftOut = append(w.LeftOut, fmt.Sprintf("gets no builds in the farm's images from pool %s, which is for %s: let it join a pool of its own architecture", pool.Name, common))
		}
	}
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
		rules := buildsize.Rules(pool)
		var heard []*client.Worker
		var members []build.Offering
		for _, w := range workers {
			if m, ok := said[w.ID]; ok && serves(w, rules) && w.State != client.WorkerDraining && w.State != client.WorkerSick {
				heard, members = append(heard, w), append(members, build.Offering{Sandbox: display.ReadSandbox(m), Platforms: w.Platforms})
			}
		}
		p := build.CommonProfile(members, rules.Lane)
		for i, w := range heard {
			if why := display.WhyLeftOut(members[i].Sandbox, w.Platforms, pool.Name, rules.Lane, p, slices.Values(members)); why != "" {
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

// sayNewPay tells the admin how the pay in each open pool changes with the rules `to`.
func sayNewPay(term *cli.Terminal, info *gavelv1.InfoResponse, to build.Rules) {
	for _, pool := range info.Pools {
		switch rules := buildsize.Rules(pool); {
		case pool.Closed:
		case rules.Lane == build.LaneRate && begins(build.RuleForgoneSeatsPaid, info, to):
			term.Say("Under rules %d a builder in pool %s is also paid for the validations that it gives up. It earns at most the validators' rate", to, pool.Name)
		case rules.Lane == build.LaneSpot && begins(build.RuleSpotPaysByTime, info, to):
			sayPayByTime(term, pool, buildsize.Params(info).In(rules).AuctioneerFee, to)
		}
	}
}

// sayPayByTime lists what changes when a spot pool begins to pay by time.
func sayPayByTime(term *cli.Terminal, pool *gavelv1.Pool, auctioneerFee escrow.Credits, to build.Rules) {
	rate := cmp.Or(escrow.Credits(pool.SpotRate), build.DefaultSpotRate)
	term.Say("Under rules %d pool %s pays every run for its measured time. Running builds keep their prices. For later builds:", to, pool.Name)
	term.Say("  - A validator earns %s credits a core-second, and no flat fee. A worker that asks more gets no builds", rate)
	term.Say("  - The builder earns the second price, and is paid for the validations that it gives up")
	term.Say("  - A worker's flat price and its min_fee no longer count. A worker without a rate asks %s credits a core-second", buildsize.DefaultRate)
	term.Say("  - A run gets only the cores that its build declares, which is one without --cpus")
	if auctioneerFee > buildsize.DefaultAuctioneerFee {
		term.Say("  - The auctioneer's fee stays %s credits. To lower it to that of a new market: gavel pool set %s --auctioneer-fee %s", auctioneerFee, pool.Name, buildsize.DefaultAuctioneerFee)
	}
}

// begins reports whether a rule takes effect when the farm switches to the rules `to`.
func begins(rule build.Rule, info *gavelv1.InfoResponse, to build.Rules) bool {
	return !build.Rules(info.Rules).Has(rule) && to.Has(rule)
}

// noteRates marks the workers that would ask more than a spot pool pays its validators. It goes by the rates that the
// workers have opened in rate pools, because bids in auctions name no rate.
func noteRates(ctx context.Context, f *client.Farm, workers []*client.Worker) error {
	views, err := ReadPools(ctx, f, "")
	if err != nil {
		return err
	}
	rates := map[string]escrow.Credits{}
	for _, v := range views {
		if v.rules.Lane == build.LaneRate {
			for _, ask := range v.Market.Rates() {
				rates[hex.EncodeToString(ask.Worker[:])] = ask.Price
			}
		}
	}
	for _, v := range views {
		for _, w := range workers {
			if v.rules.Lane == build.LaneSpot && !v.Pool.Closed && serves(w, &v.rules) && rates[w.ID] > build.DefaultSpotRate {
				w.LeftOut = append(w.LeftOut, display.WhyRateTooHigh(v.rules.Name, rates[w.ID], build.DefaultSpotRate))
			}
		}
	}
	return nil
}
