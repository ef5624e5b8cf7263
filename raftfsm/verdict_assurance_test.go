package raftfsm

import (
	"errors"
	"testing"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// A result that was verified once stops meeting orders when it is withdrawn, or when its tools are gone.
func TestWhatTheStateHasAgainstAResult(t *testing.T) {
	const old, renewed = "linux/amd64/host-old", "linux/amd64/host-new"
	classes := func(s *State, class string, n int) {
		for _, w := range s.Workers()[:n] {
			w.Class = class
		}
	}
	for name, c := range map[string]struct {
		change func(*State, *build.Build)
		want   error
	}{
		"nothing":                {func(*State, *build.Build) {}, nil},
		"one worker has its old": {func(s *State, _ *build.Build) { classes(s, renewed, 2) }, nil},
		"all have new tools":     {func(s *State, _ *build.Build) { classes(s, renewed, 3) }, assurance.ErrTools},
		"the last one is away":   {func(s *State, _ *build.Build) { classes(s, renewed, 2); s.Workers()[2].Absent = true }, assurance.ErrTools},
		"the last one is suspended": {func(s *State, _ *build.Build) {
			classes(s, renewed, 2)
			s.participants.addPoints(s.Workers()[2].ID, ID{}, build.SuspensionPoints)
		}, assurance.ErrTools},
		"all are drained for an upgrade": {func(s *State, _ *build.Build) {
			for _, w := range s.Workers() {
				w.Class, w.Draining = renewed, true
			}
		}, assurance.ErrTools},
		"it was withdrawn": {func(s *State, b *build.Build) {
			s.withdraw(&build.Build{Contest: &build.Contest{Build: b.ID}}, ID{})
		}, assurance.ErrWithdrawn},
		"its withdrawal may be forgotten": {func(s *State, b *build.Build) {
			s.withdrawals.List, s.withdrawals.Count = []Withdrawal{{FarmMillis: b.SettledAt}}, 2
		}, assurance.ErrWithdrawn},
	} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, seed: 7})
		terms := f.terms(build.LaneHouse)
		terms.Cached = true
		id := f.submit(0, terms)
		f.duties()
		f.run(id, honest)
		f.deliver(id)
		s := f.state()
		b, _ := s.Build(id)
		classes(s, old, 3)
		for i := range b.Attempts {
			b.Attempts[i].Class = old
		}
		c.change(s, b)
		if err := s.Meets(b, terms.Order()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if _, hit := s.cached(b.Requester, &terms); hit != (c.want == nil) {
			t.Errorf("%s: it answers a submission: %v", name, hit)
		}
	}
}
