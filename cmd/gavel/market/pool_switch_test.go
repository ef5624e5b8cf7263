package market

import (
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func TestEachWorkersReleaseIsNamed(t *testing.T) {
	var out, said strings.Builder
	workers := []*client.Worker{{ID: "1", Name: "a", Release: "v1"}, {ID: "2", Name: "b"}, {ID: "3", Name: "c"}, {ID: "4", Name: "d", Release: "v1"}}
	sayReleases(&cli.Terminal{Out: &out, Err: &said}, workers, map[string]*gavelv1.Sandbox{"2": {Release: "v2"}})
	const want = "Workers of an unknown release: c\nWorkers of release v1: a, d\nWorkers of release v2: b\n"
	if said.String() != want || out.Len() > 0 {
		t.Errorf("standard error has %q, and standard output %q", &said, &out)
	}
}

func TestWorkersOfTheRarerArchitectureLoseWork(t *testing.T) {
	var workers []*client.Worker
	for _, w := range [][2]string{{"a", "linux/arm64"}, {"b", "linux/arm64"}, {"c", "linux/amd64/v3"}, {"c", "linux/amd64/v3"}, {"c", "linux/amd64/v2"}} {
		workers = append(workers, &client.Worker{Pool: "p", Machine: w[0], Class: w[1]})
	}
	noteArchitectures(&build.Pool{Name: "p", Domain: build.DomainMachine}, workers)
	for _, w := range workers {
		if isLeftOut(w) != (w.Machine == "c") {
			t.Errorf("%s on machine %s: %q", w.Class, w.Machine, w.LeftOut)
		}
	}
}

func TestTheAdminIsToldHowThePayChanges(t *testing.T) {
	pool := func(p build.Pool, closed bool) *gavelv1.Pool {
		p.Domain = build.DomainOperator
		return &gavelv1.Pool{Name: p.Name, Lane: p.Lane.String(), Rules: wire.Encode(&p), SpotRate: 30_000, Closed: closed}
	}
	info := &gavelv1.InfoResponse{Rules: uint32(build.RulesPaid), AuctioneerFee: 100_000, Pools: []*gavelv1.Pool{
		pool(build.Pool{Name: "default", Lane: build.LaneSpot}, false),
		pool(build.Pool{Name: "cheap", Lane: build.LaneSpot, Settings: build.Settings{OwnFees: true}}, false),
		pool(build.Pool{Name: "rate", Lane: build.LaneRate, Rate: build.DefaultRateRules()}, false),
		pool(build.Pool{Name: "closed", Lane: build.LaneSpot}, true),
		pool(build.Pool{Name: "private", Lane: build.LaneHouse}, false),
	}}
	var said strings.Builder
	sayNewPay(&cli.Terminal{Err: &said}, info, build.RulesTimed)
	for text, want := range map[string]int{
		"pays every run for its measured time": 2, "earns 0.03 credits a core-second": 2, "a builder in pool rate": 1,
		"fee stays 0.1 credits": 1, "gavel pool set default --auctioneer-fee 0.01": 1, "closed": 0, "private": 0,
	} {
		if got := strings.Count(said.String(), text); got != want {
			t.Errorf("%q is said %d times, want %d: %s", text, got, want, &said)
		}
	}
}
