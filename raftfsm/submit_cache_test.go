package raftfsm

import (
	"testing"

	"gavel/raftfsm/build"
)

// A job that timed out once on busy machines stayed "FAILED cached timeout".
func TestResultThatALimitEndedIsNotServedFromTheCache(t *testing.T) {
	for _, rules := range []build.Rules{build.RulesFair, build.NewestRules} {
		for kind, end := range ends[:3] {
			f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, under: rules})
			terms := f.terms(build.LaneHouse)
			terms.Cached = true
			first := f.submit(0, terms)
			f.duties()
			f.play(first, []int{kind}, []int{kind}, []int{kind})
			f.deliver(first)
			want := !end.status.ResourceLimit() || !rules.Has(build.RuleLimitsNotCached)
			if cached := f.submit(0, terms) == first; cached != want {
				t.Errorf("rules %d, status %v: served from the cache: %t", rules, end.status, cached)
			}
		}
	}
}
