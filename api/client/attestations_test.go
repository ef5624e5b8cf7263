package client

import (
	"encoding/json"
	"testing"

	"gavel/verify/evidence"
)

// A coordinator that was behind once replaced a saved list, and a withdrawn result then passed gavel verify.
func TestAnOlderStatusListReplacesNoNewerOne(t *testing.T) {
	list := func(origin string, leaves ...uint64) []byte {
		s := &evidence.Status{Type: evidence.TypeStatus, Origin: origin, Size: 20, Events: []evidence.Event{}}
		for _, leaf := range leaves {
			s.Events = append(s.Events, evidence.Event{Leaf: leaf, Entry: json.RawMessage("{}")})
		}
		raw, err := s.Bytes()
		if err == nil {
			raw, err = evidence.SignedStatus(raw, []byte("note"))
		}
		if err != nil {
			t.Fatal(err)
		}
		return raw
	}
	for name, c := range map[string]struct {
		fetched, saved []byte
		older          bool
	}{
		"without the only event": {list("a"), list("a", 9), true},
		"without the last event": {list("a", 3), list("a", 3, 9), true},
		"the same events":        {list("a", 9), list("a", 9), false},
		"one event more":         {list("a", 3, 9), list("a", 3), false},
		"after a recovery":       {list("a", 4), list("a", 3, 9), false},
		"of another log":         {list("b"), list("a", 9), false},
		"a damaged file":         {list("a"), []byte("{"), false},
	} {
		if got := lacksNewestEvents(c.fetched, c.saved); got != c.older {
			t.Errorf("%s: older is %t", name, got)
		}
	}
}
