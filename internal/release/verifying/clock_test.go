//go:build linux

package verifying

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/internal/project/jobfile"
	"gavel/internal/proof/check"
	"gavel/internal/release/recipe"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm/build"
)

// A release with its day of building in it was verified without a word, and differed on the next day.
func TestAReleaseSaysWhetherItsClockWasVaried(t *testing.T) {
	p := newProject(t, "")
	c, varied := p.open("v1"), builds{}
	fixed := p.release(c, nil)
	for _, j := range c.All {
		varied[j.Name] = p.build(c, j.Name, forgery{script: audittest.Script{Change: func(t *build.Terms) { t.Vary = build.VaryClock }}})
	}
	all := p.All()
	r := p.check(c, fixed.proof(all, c), "the app")
	names(t, "not demanded", r, "")
	if !slices.Contains(r.Release.Notes, Clock{}.Doubt()) {
		t.Errorf("the notes are %q", r.Release.Notes)
	}
	c.VaryClock = true
	names(t, "demanded", p.check(c, fixed.proof(all, c), "the app"), "requested without varying the clock")
	r = p.check(c, varied.proof(all, c), "the app")
	names(t, "varied", r, "")
	if strings.Contains(fmt.Sprint(r.Release.Notes), "clock") {
		t.Errorf("the notes are %q", r.Release.Notes)
	}
}

func TestOnlyTwoFindingsFailOrClearARelease(t *testing.T) {
	same, unfinished := build.Findings{Finding: build.FindSame, Tried: build.VaryClock}, build.Findings{Finding: build.FindUnfinished, Tried: build.VaryClock}
	depends := build.Findings{Finding: build.FindDepends, Tried: build.VaryClock, Broke: build.VaryClock}
	for _, c := range []struct {
		found         []build.Findings
		failure, note string
	}{
		{found: []build.Findings{same, same}},
		{found: []build.Findings{depends, depends}, failure: "depends on the clock"},
		{found: []build.Findings{depends, same}, note: "one validator found"},
		{found: []build.Findings{same, unfinished}, note: "could not show"},
		{found: []build.Findings{{}, {}}, note: "could not show"},
	} {
		b := &build.Build{Terms: build.Terms{Vary: build.VaryClock}}
		for i, f := range c.found {
			b.Attempts = append(b.Attempts, build.Attempt{Round: build.RoundFirst, Seat: uint32(i + 1), State: build.AttemptOpened, Opening: build.Opening{Findings: f}})
		}
		q := &inquiry{commit: &recipe.Commit{Release: &jobfile.Release{VaryClock: true}}, report: &check.Report{Release: &check.Release{}}}
		q.checkClock(b, q.fail)
		for _, got := range [][2]string{{strings.Join(q.report.Failures, ""), c.failure}, {strings.Join(q.report.Release.Notes, ""), c.note}} {
			if !strings.Contains(got[0], got[1]) || got[1] == "" && got[0] != "" {
				t.Errorf("%v: got %q, want %q", c.found, got[0], got[1])
			}
		}
	}
}
