package raftfsm

import (
	"bytes"
	"encoding/binary"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func TestOneSenderLeavesRoomForRequestsOfOthers(t *testing.T) {
	for _, c := range []struct {
		rules    build.Rules
		own, all int
		full     bool
	}{
		{build.RulesGuarded, 4095, 65_535, false},
		{build.RulesGuarded, 0, 65_536, true},
		{build.RulesAssured, 786_431, 786_431, false},
		{build.RulesAssured, 786_432, 786_432, true},
		{build.RulesAssured, 4096, 786_432, true},
		{build.RulesAssured, 4095, 1_048_575, false},
		{build.RulesAssured, 0, 1_048_576, true},
	} {
		if requestsFull(c.rules, c.own, c.all) != c.full {
			t.Errorf("%+v does not hold", c)
		}
	}
}

func TestSnapshotHoldsMoreRequestsThanRules8(t *testing.T) {
	s := sampleState(t)
	for i := range uint64(MaxRequests + 1) {
		var key ID
		binary.BigEndian.PutUint64(key[:], i)
		s.requests.byKey[key] = new(request)
	}
	s, err := restore(s.genesis, s.verify, bytes.NewReader(wire.Encode(snapshot{s})))
	check(t, err)
	if len(s.requests.byKey) != MaxRequests+1 {
		t.Errorf("%d requests are restored", len(s.requests.byKey))
	}
}
