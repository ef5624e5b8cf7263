package transcript

import (
	"strings"
	"testing"

	"gavel/raftfsm/build"
)

func TestOnlyTheNamedWorkerBuildsWithoutADraw(t *testing.T) {
	named, other := build.ID{1}, build.ID{2}
	for name, c := range map[string]struct {
		change func(*judge, *build.Build)
		field  string // that deviates
	}{
		"as it is":          {func(*judge, *build.Build) {}, ""},
		"nobody is named":   {func(_ *judge, b *build.Build) { b.Terms.Builder = build.ID{} }, "Build.Draws"},
		"another builds":    {func(_ *judge, b *build.Build) { b.Attempts[0].Worker = other }, "Build.Attempts[0].Worker"},
		"not eligible":      {func(j *judge, _ *build.Build) { delete(j.eligible, named) }, "Build.Attempts[0].Worker"},
		"suspended":         {func(_ *judge, b *build.Build) { b.Suspended = []build.ID{named} }, "Build.Attempts[0].Worker"},
		"later":             {func(_ *judge, b *build.Build) { b.Attempts[0].AssignedAt++ }, "Build.Attempts[0].AssignedAt"},
		"after a default":   {func(_ *judge, b *build.Build) { b.AuctionNumber++ }, "Build.Draws"},
		"not provisional":   {func(_ *judge, b *build.Build) { b.Terms.Provisional = false }, "Build.Terms.Builder"},
		"in a lottery":      {func(j *judge, _ *build.Build) { j.house = false }, "Build.Terms.Builder"},
		"under older rules": {func(_ *judge, b *build.Build) { b.Rules = build.RulesGuarded }, "Build.Terms.Builder"},
		"a row is left out": {func(_ *judge, b *build.Build) { b.LeftOut = "t" }, "Build.LeftOut"},
		"refuted already":   {func(_ *judge, b *build.Build) { b.AnswerRefuted = true }, "Build.AnswerRefuted"},
	} {
		record := &build.Transcript{Build: build.Build{
			Rules: build.RulesAssured, Terms: build.Terms{Provisional: true, Builder: named}, SubmittedAt: 5, OpenedAt: 5,
			Attempts: []build.Attempt{{Worker: named, AssignedAt: 5}},
		}}
		b := &record.Build
		j := &judge{t: record, b: b, house: true, report: new(Report), eligible: map[[32]byte]string{named: "a", other: "b"}}
		j.attempts.builders = []indexedAttempt{{&b.Attempts[0], 0}}
		j.attempts.winner = &j.attempts.builders[0]
		c.change(j, b)
		j.namedTerms()
		j.checkDrawnBuilder()
		var fields []string
		for _, d := range j.report.Deviations {
			fields = append(fields, d.Field)
		}
		if got := strings.Join(fields, " "); got != c.field {
			t.Errorf("%s: %v", name, j.report.Deviations)
		}
		if c.field == "" && (len(j.report.Proven) > 0 || len(j.report.NotProven) != 1) {
			t.Errorf("proven is %q, and not proven %q", j.report.Proven, j.report.NotProven)
		}
	}
}
