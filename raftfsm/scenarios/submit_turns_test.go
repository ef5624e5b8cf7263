package scenarios

import (
	"fmt"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// An echo waited behind all 18 builds of a colleague.
func TestAccountsTakeTurnsInAPrivatePool(t *testing.T) {
	for rules, want := range map[build.Rules]string{build.RulesFair: "000000001122", build.NewestRules: "000121020000"} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, buyers: 3, replicas: 2, under: rules})
		var ids []ID
		for _, requester := range []int{0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 2, 2} {
			ids = append(ids, f.submit(requester, f.terms(build.LaneHouse)))
		}
		got := ""
		for len(ids) > 0 { // the build that got its builder first ends first
			f.duties()
			begun := slices.DeleteFunc(slices.Clone(ids), func(id ID) bool { return f.build(id).Builder() == nil })
			next := slices.MinFunc(begun, func(a, b ID) int { return int(f.build(a).AwardedAt - f.build(b).AwardedAt) })
			got += fmt.Sprint(slices.IndexFunc(f.requesters, func(k []byte) bool { return build.AccountID(k) == f.build(next).Requester }))
			f.play(next, []int{0}, nil, nil)
			f.deliver(next)
			f.snapshotRestore(1)
			ids = slices.DeleteFunc(ids, func(id ID) bool { return id == next })
		}
		if got != want {
			t.Errorf("rules %d: the accounts were served in the order %s, want %s", rules, got, want)
		}
		f.same()
	}
}

// If no build is under way, only the settled builds show whose turn it is.
func TestAccountThatWasServedLastGoesLast(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1})
	served := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	f.play(served, []int{0}, nil, nil)
	f.deliver(served)
	var waiting []*build.Build
	for _, requester := range []int{0, 0, 1, 1} {
		waiting = append(waiting, &build.Build{Requester: build.AccountID(f.requesters[requester]), Terms: f.terms(build.LaneHouse)})
	}
	pool, _ := f.state().Pool("pool")
	if got := f.probe().InTurns(pool, waiting); !slices.Equal(got, []*build.Build{waiting[2], waiting[0], waiting[3], waiting[1]}) {
		t.Error("the account that was just served goes first again")
	}
}
