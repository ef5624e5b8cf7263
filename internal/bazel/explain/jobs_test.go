package explain

import (
	"context"
	"regexp"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
)

func TestAJobsExplanationNamesTheFieldThatWouldHaveSavedItsRun(t *testing.T) {
	m := newMemory()
	job := func(s spec) *Run {
		s.outputs = "app"
		return m.run(m.note(built, s))
	}
	before := job(spec{argv: "make", inputs: files{".git/HEAD": "1", "README.md": "1"}, env: map[string]string{"SOURCE_DATE_EPOCH": "1"}})
	field := regexp.MustCompile(`git = false|inputs =`)
	for _, c := range []struct{ argv, head, readme, epoch, want string }{
		{"make", "2", "1", "2", "git = false"},
		{"make", "1", "1", "2", "git = false"},
		{"make", "1", "2", "1", "inputs ="},
		{"make", "2", "2", "2", "git = false, inputs ="},
		{"make all", "2", "2", "2", ""},
	} {
		now := job(spec{argv: c.argv, inputs: files{".git/HEAD": c.head, "README.md": c.readme}, env: map[string]string{"SOURCE_DATE_EPOCH": c.epoch}})
		e, err := Trace(t.Context(), question(now, before))
		if err != nil {
			t.Fatal(err)
		}
		for invocation, want := range map[string]string{display.JobsPrefix + "1": c.want, "of-bazel": ""} {
			e.Invocation = invocation
			lines := strings.Join(Details(e, e.Causes[0], 5), "\n")
			if got := strings.Join(field.FindAllString(lines, -1), ", "); got != want {
				t.Errorf("%s, %+v:\n%s", invocation, c, lines)
			}
		}
	}
}

func TestACacheMissKeepsTheReasonSame(t *testing.T) {
	m := newMemory()
	run := func() *Run { return m.run(m.note(built, spec{argv: "make", outputs: "app"})) }
	q := question(run(), run())
	q.CacheMiss = func(context.Context, *gavelv1.InvocationNote, *gavelv1.InvocationNote) string { return Forgotten }
	e := says(t, q, "1 action ran again although nothing changed, because the cache knows only the farm's last 4,096 builds")
	if c := e.Causes[0]; c.Reason != Same || c.CacheMiss != Forgotten {
		t.Errorf("%v", c)
	}
}
