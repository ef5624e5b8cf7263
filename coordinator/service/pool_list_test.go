package service

import (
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
	terms.Budget = 100 * escrow.One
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
