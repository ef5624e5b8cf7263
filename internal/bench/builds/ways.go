package main

// way is how Bazel's actions are run, with the aims for it.
type way struct {
	name         string
	farm         string // direct, private or priced
	token, early bool
	only         string             // the one build that it runs; "" for all
	aims         map[string]float64 // by build, as ratios to local
	// This way is also compared with the way against. If it is early, gavel confirm counts in that.
	against    string
	againstAim float64
}

var (
	provisionalAims = map[string]float64{"c": 1.1, "wide": 1.0, "chain": 1.5}
	waitingAims     = map[string]float64{"c": 3.3, "wide": 1.9, "chain": 3.5}

	local = way{name: "local"}
	ways  = []way{
		{name: "proxy-early", farm: "direct", early: true, aims: provisionalAims, against: "proxy", againstAim: 1.1},
		{name: "token-early", farm: "direct", token: true, early: true, aims: provisionalAims, against: "token", againstAim: 1.1},
		{name: "proxy", farm: "private", aims: waitingAims},
		{name: "token", farm: "private", token: true, aims: waitingAims},
		{name: "priced", farm: "priced", only: "wide", against: "proxy", againstAim: 1.3},
	}
)

func (w way) String() string { return w.name }

func (w way) runs(b build) bool { return w.only == "" || w.only == b.name }
