package client

import (
	"bytes"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
)

// withdrawInTurn makes two builds and withdraws them in the given order. It returns the genesis, and the status
// lists before and after each withdrawal.
func withdrawInTurn(t *testing.T, order ...int) (ids []build.ID, genesis []byte, lists [][]byte) {
	f := prooftest.New(t)
	for _, in := range []string{"a", "b"} {
		ids = append(ids, f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{In: prooftest.Files{"in": in}, Out: prooftest.Files{"out": in}}))
	}
	all := f.All()
	lists = append(lists, all.Status)
	for _, i := range order {
		if _, err := f.World.Challenge(ids[i], audittest.FindsOther); err != nil {
			t.Fatal(err)
		}
		lists = append(lists, f.All().Status)
	}
	return ids, all.Genesis, lists
}

// If a coordinator that is behind replaced the saved list, a withdrawn result would pass gavel verify again.
func TestAnOlderStatusListReplacesNoNewerOne(t *testing.T) {
	_, genesis, lists := withdrawInTurn(t, 0, 1)
	_, _, forked := withdrawInTurn(t, 1)
	forged := bytes.Replace(lists[1], []byte(`"reason":"`), []byte(`"reason":"x`), 1)
	for name, c := range map[string]struct {
		fetched, saved []byte
		behind         bool
	}{
		"without the only event": {lists[0], lists[1], true},
		"without the last event": {lists[1], lists[2], true},
		"the same events":        {lists[1], lists[1], false},
		"one event more":         {lists[2], lists[1], false},
		"with another history":   {forked[1], lists[2], false},
		"an event nobody signed": {lists[0], forged, false},
		"a damaged file":         {lists[0], []byte("{"), false},
	} {
		if got := isBehind(&gavelv1.AttestationsResponse{Genesis: genesis, Status: string(c.fetched)}, c.saved, build.ID{}); got != c.behind {
			t.Errorf("%s: behind is %t", name, got)
		}
	}
}

func TestAWithdrawalIsAwaitedInTheStatusList(t *testing.T) {
	ids, _, lists := withdrawInTurn(t, 0, 1)
	for i, want := range []bool{true, true, false} {
		if got := lacksWithdrawal(lists[i], &gavelv1.Build{Id: ids[1][:], WithdrawnBy: []byte{9}}); got != want {
			t.Errorf("list %d lacks the second withdrawal: %t", i, got)
		}
	}
	if lacksWithdrawal(lists[0], &gavelv1.Build{Id: ids[1][:]}) {
		t.Error("the withdrawal of a result that stands is awaited")
	}
}
