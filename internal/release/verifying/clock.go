package verifying

import (
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// Clock counts the validators that rebuilt one job with their clock set to a different date. Nobody can check what such a
// validator reports, so one report alone can neither fail nor pass a release.
type Clock struct {
	Asked     bool // the build's terms ask the validators to use a different date
	Same      int  // validators that got the same result
	Dependent int  // validators that found that the date alone changes the result
}

// Dated reports whether enough validators found that the result depends on the date.
func (c Clock) Dated() bool { return c.Dependent >= Validators }

// Doubt says why a rebuild on another day may differ. It returns "" if nothing suggests that.
func (c Clock) Doubt() string {
	const follows = ", so a rebuild on another day may give different bytes"
	switch {
	case !c.Asked:
		return "no validator was asked to build with a different date, so it is unknown whether a later rebuild gives the same bytes"
	case c.Dated():
		return "validators found that a result depends on the date" + follows
	case c.Dependent > 0:
		return "one validator found that a result depends on the date" + follows
	case c.Same < Validators:
		return "validators could not show that the results are independent of the date" + follows
	}
	return ""
}

func clockOf(b *build.Build) Clock {
	c := Clock{Asked: b.Terms.Vary&build.VaryClock != 0}
	for i := range b.Attempts {
		switch f := b.Reported(&b.Attempts[i]); {
		case f.Broke&build.VaryClock != 0:
			c.Dependent++
		case f.Tried&build.VaryClock != 0 && f.Finding == build.FindSame:
			c.Same++
		}
	}
	return c
}

// checkClock checks that a build's result does not depend on the date.
//
// If the commit sets vary-clock, it calls `wrong` in two cases: the build did not ask its validators to use a different
// date, or they found such a dependence. Otherwise it adds any remaining doubt, from Clock.Doubt, to the report's
// notes.
func (q *inquiry) checkClock(b *build.Build, wrong func(format string, args ...any)) {
	switch c, about := clockOf(b), q.report.Release; {
	case q.commit.VaryClock && !c.Asked:
		wrong("was requested without varying the clock, but the commit has vary-clock = true")
	case q.commit.VaryClock && c.Dated():
		wrong("depends on the clock, according to %s. The commit has vary-clock = true, which forbids this", plural.Of(c.Dependent, "validator", "validators"))
	case c.Doubt() != "" && !slices.Contains(about.Notes, c.Doubt()):
		about.Notes = append(about.Notes, c.Doubt())
	}
}
