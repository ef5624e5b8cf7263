package service

import (
	"reflect"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A release before rules 9 fails on the whole answer if it cannot decode one pool.
func TestOlderClientGetsPoolsThatItCanDecode(t *testing.T) {
	f := newFarmUnder(t, build.NewestRules)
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
