package scenarios

import (
	"errors"
	"testing"

	"gavel/internal/assurance"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A result that was verified once stops meeting orders when it is withdrawn, or when its tools are gone.
func TestWhatTheStateHasAgainstAResult(t *testing.T) {
	const old, renewed = "linux/amd64/host-old", "linux/amd64/host-new"
	classes := func(p *Probe, class string, n int) {
		for _, w := range p.State().Workers()[:n] {
			w.Class = class
		}
	}
	for name, c := range map[string]struct {
		change func(*Probe, *build.Build)
		want   error
	}{
		"nothing":                {func(*Probe, *build.Build) {}, nil},
		"one worker has its old": {func(p *Probe, _ *build.Build) { classes(p, renewed, 2) }, nil},
		"all have new tools":     {func(p *Probe, _ *build.Build) { classes(p, renewed, 3) }, assurance.ErrTools},
		"the last one is away":   {func(p *Probe, _ *build.Build) { classes(p, renewed, 2); p.State().Workers()[2].Absent = true }, assurance.ErrTools},
		"the last one is suspended": {func(p *Probe, _ *build.Build) {
			classes(p, renewed, 2)
			p.Suspend(p.State().Workers()[2].ID, ID{})
		}, assurance.ErrTools},
		"all are drained for an upgrade": {func(p *Probe, _ *build.Build) {
			for _, w := range p.State().Workers() {
				w.Class, w.Draining = renewed, true
			}
		}, assurance.ErrTools},
		"it was withdrawn": {func(p *Probe, b *build.Build) {
			p.Withdraw(b.ID)
		}, assurance.ErrWithdrawn},
		"its withdrawal may be forgotten": {func(p *Probe, b *build.Build) {
			p.ForgetWithdrawals(b.SettledAt)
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
		classes(f.probe(), old, 3)
		for i := range b.Attempts {
			b.Attempts[i].Class = old
		}
		c.change(f.probe(), b)
		if err := s.Meets(b, terms.Order()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if hit := f.probe().Cached(b.Requester, &terms); hit != (c.want == nil) {
			t.Errorf("%s: it answers a submission: %v", name, hit)
		}
	}
}
