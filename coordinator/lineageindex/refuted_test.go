package lineageindex

import (
	"testing"

	"gavel/raftfsm/build"
)

// Warm machines agreed on a poisoned file. After a cold run had another one, it still verified and came from the cache.
func TestWhatRefutesAResult(t *testing.T) {
	type run struct {
		order
		out string
	}
	warm, cold := order{account: 1, worker: 1, warm: true}, order{account: 1, worker: 1}
	unsampled := order{account: 1, worker: 1, unsampled: true}
	for name, c := range map[string]struct {
		runs []run
		want bool
	}{
		"warm, and another cold":      {[]run{{warm, "x"}, {cold, "y"}}, true},
		"warm again after that":       {[]run{{warm, "x"}, {cold, "y"}, {warm, "x"}}, true},
		"unsampled, and another cold": {[]run{{unsampled, "x"}, {cold, "y"}}, true},
		"warm, and the same cold":     {[]run{{warm, "x"}, {cold, "y"}, {cold, "x"}}, false},
		"unsampled, and another warm": {[]run{{unsampled, "x"}, {warm, "y"}}, false},
		"cold, and another cold":      {[]run{{cold, "x"}, {cold, "y"}}, false},
		"warm, and a stranger's cold": {[]run{{warm, "x"}, {order{account: 20, worker: 1}, "y"}}, false},
	} {
		f := newFakeFarm(t)
		for _, r := range c.runs {
			f.settle(r.order, &fakeStep{outputs: []string{r.out}})
		}
		inCache := must(serverOf(t, f).Refuted(t.Context(), build.ID{1}, f.steps[0].Step))
		if inProof := producersFor(t, f, "x")[0].Refuted; inCache != c.want || inProof != c.want {
			t.Errorf("%s: refuted for the cache: %t; for a proof: %t", name, inCache, inProof)
		}
	}
}
