package service

import (
	"reflect"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A release before rules 9 fails on the whole answer if it cannot decode one pool.
func TestOlderClientGetsPoolsThatItCanDecode(t *testing.T) {
	f := newFarm(t)
	plain := build.Pool{Name: "chance", Lane: build.LaneSpot, Domain: build.DomainOperator, Shares: "spot"}
	chance := plain
	chance.Settings.Chance = 2
	rate := build.Pool{Name: "rate", Lane: build.LaneRate, Domain: build.DomainOperator, Shares: "spot", Rate: build.DefaultRateRules()}
	for _, p := range []build.Pool{chance, rate} {
		f.must(f.command(keyOf("admin"), build.TypePool, &build.MakePool{Pool: p}))
	}
	for reads, want := range map[build.Rules][]build.Pool{0: {plain}, build.NewestRules: {chance, rate}} {
		answer, err := f.server.Pools(As(t.Context(), keyOf("requester").id()), &gavelv1.PoolsRequest{ReadsRules: uint32(reads)})
		check(t, err)
		var got []build.Pool
		for _, v := range answer.Pools {
			var p build.Pool
			check(t, wire.Decode(v.Rules, &p))
			if p.Shares != "" {
				got = append(got, p)
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("a client of rules %d gets %+v, want %+v", reads, got, want)
		}
	}
}

// newSizedMarket returns a farm whose pool "spot" has six workers with two processors, and then two workers with one.
func newSizedMarket(t *testing.T) *farm {
	key, err := seal.GenerateKey()
	check(t, err)
	f := newFarmOf(t, build.NewestRules, "spot", key)
	for i := range f.size() {
		room := build.Room{InputBytes: 1 << 30, MemoryBytes: 8 << 30, CPUMillis: 2000}
		if i >= 6 {
			room.CPUMillis = 1000
		}
		w := f.listed(i)
		f.send(i, build.TypeRegister, &build.Register{
			Key: f.workers[i].PublicPKIX(), Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: w.Class,
			Platforms: w.Platforms, Slots: 1, Sandbox: build.Sandbox{Profiles: []build.Profile{{Number: 1}}, Room: room},
		})
		f.send(i, build.TypeStake, &build.Stake{Amount: 500 * escrow.One})
	}
	return f
}

// sizedTerms returns the terms of a build in the pool "spot", with two validators.
func sizedTerms(t *testing.T, cpuMillis uint32) build.Terms {
	terms := newProject(t, "source").terms("spot")
	terms.Validators = 2
	terms.Size = build.Size{Millis: 1000, CPUMillis: cpuMillis}
	terms.Budget = terms.MinBudget(new(build.DefaultParams()))
	return terms
}

// gavel quote priced a build of 64 processors, which gavel submit then refused.
func TestPoolsSaysWhatWouldHinderABuild(t *testing.T) {
	f := newSizedMarket(t)
	ask := func(cpuMillis uint32) *gavelv1.Obstacle {
		terms := sizedTerms(t, cpuMillis)
		answer, err := f.requester.Farm().Pools(t.Context(), &gavelv1.PoolsRequest{Terms: wire.Encode(&terms)})
		check(t, err)
		return answer.Obstacle
	}
	if o := ask(2000); o != nil {
		t.Errorf("a build that fits meets %v", o)
	}
	if o := ask(64_000); !strings.HasSuffix(o.GetWhy(), "works is --cpus 2") || o.GetWaitMillis() != 0 {
		t.Errorf("a build that is too large meets %v", o)
	}
	for i := range 2 {
		f.send(i, build.TypeUpdate, &build.Update{Platforms: []string{build.PlatformHost}, Draining: true})
	}
	if o := ask(2000); o.GetWaitMillis() == 0 {
		t.Errorf("a build that needs drained workers meets %v", o)
	}
	if _, err := f.requester.Farm().Pools(t.Context(), &gavelv1.PoolsRequest{Terms: []byte("x")}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("broken terms give %v", err)
	}
}
