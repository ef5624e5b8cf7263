package rerunreasons

import (
	"testing"

	"gavel/internal/bazel/explain"
	"gavel/raftfsm/build"
)

func TestACacheMissNamesTheAccountOrTheAge(t *testing.T) {
	cached := build.Terms{Cached: true}
	earlier := &build.Build{Requester: build.ID{1}, CIRule: build.ID{7}, Sequence: 10}
	for _, c := range []struct {
		now  build.Build
		want string
	}{
		{build.Build{Requester: build.ID{1}, Terms: cached, Sequence: 10 + 4096}, ""},
		{build.Build{Requester: build.ID{1}, Terms: cached, Sequence: 10 + 4097}, explain.Forgotten}, // the sentence has this number
		{build.Build{Requester: build.ID{2}, Terms: cached, Sequence: 11}, explain.OtherAccount},
		{build.Build{Requester: build.ID{2}, Terms: cached, Sequence: 11, CIRule: build.ID{8}}, explain.OtherAccount},
		{build.Build{Requester: build.ID{2}, Terms: cached, Sequence: 11, CIRule: build.ID{7}}, ""},
		{build.Build{Requester: build.ID{2}, Sequence: 9000}, ""},
	} {
		if got := whyNotCached(earlier, &c.now); got != c.want {
			t.Errorf("account %d, rule %d, build %d: %q, want %q", c.now.Requester[0], c.now.CIRule[0], c.now.Sequence, got, c.want)
		}
	}
}
