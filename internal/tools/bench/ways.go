package main

import "slices"

// way is how Bazel's actions are run, with the aims for it.
type way struct {
	name         string
	farm         string // direct, private or priced
	token, early bool
	sampled      bool               // most results are not built again, so none can be confirmed
	flags        []string           // of its order
	builds       []string           // that it runs; nil for all
	aims         map[string]float64 // by build, as ratios to local
	trips        int                // the aim for the round trips of an action in a chain
	// This way is also compared with the way against. If it is early, gavel confirm counts in that.
	against     string
	againstAims map[string]float64 // by build
	billed      bool               // its bills are compared with its core-seconds
}

// costAims bound what a rate pool charges, as a ratio to the time that its workers have run, each at its rate. For
// the C files that time is the compiler's processor time, and the fixed parts are left out. An action of the chain is a
// build, and pays the pool's fixed part alone.
var costAims = map[string]float64{"c": 1.3, "many": 2}

var (
	usualBuilds     = []string{"c", "wide", "chain", "cpp", "abseil", "deep", "large"}
	provisionalAims = map[string]float64{"c": 1.1, "wide": 1.0, "chain": 1.5, "cpp": 1.16, "abseil": 1.2}
	confirmedAims   = map[string]float64{"c": 1.1, "cpp": 1.1, "abseil": 1.1, "wide": 1.1, "chain": 1.1}
	waitingAims     = map[string]float64{"c": 3.3, "wide": 1.9, "chain": 3.5}
	pricedAims      = map[string]float64{"c": 1.15, "wide": 1.3, "many": 1.3, "chain": 1.5}

	local = way{name: "local"}
	// oneLine is gavel bazel. It has a workspace and a table of its own.
	oneLine = way{name: "gavel-bazel", farm: "private", builds: []string{"many"}}
	ways    = []way{
		oneLine,
		// Each action of a chain has an auction. An order that names no pool would go to the pool rate.
		{name: "auction", farm: "priced", flags: []string{"--pool", "default"}, builds: []string{"chain"}, against: "proxy", againstAims: pricedAims},
		{name: "proxy-early", trips: 7, farm: "direct", early: true, builds: usualBuilds, aims: provisionalAims, against: "proxy", againstAims: confirmedAims},
		{name: "token-early", trips: 7, farm: "direct", token: true, early: true, builds: usualBuilds, aims: provisionalAims, against: "token", againstAims: confirmedAims},
		{name: "proxy", trips: 10, farm: "private", aims: waitingAims},
		{name: "token", trips: 10, farm: "private", token: true, builds: usualBuilds, aims: waitingAims},
		{name: "priced", farm: "priced", flags: []string{"--pool", "default"}, builds: []string{"wide"}, against: "proxy", againstAims: pricedAims},
		{name: "rate", trips: 12, farm: "priced", builds: []string{"c", "many", "chain"}, against: "proxy", againstAims: pricedAims, billed: true},
		{name: "rate-sampled", farm: "priced", sampled: true, flags: []string{"--verify", "5%"}, builds: []string{"many"}, billed: true},
	}
)

func (w way) String() string { return w.name }

func (w way) runs(b build) bool { return w.builds == nil || slices.Contains(w.builds, b.name) }

// earlier returns the way that runs the same builds with the program of -against.
func (w way) earlier() way {
	w.name += "-against"
	return w
}
