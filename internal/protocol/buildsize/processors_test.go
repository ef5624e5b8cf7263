package buildsize

import (
	"fmt"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// disputed returns a build in which worker i states cpus[i] and gets the result results[i]. T is a timeout.
func disputed(results, rechecks string, cpus ...uint32) *gavelv1.Build {
	b := new(gavelv1.Build)
	add := func(round build.Round, letters string) {
		for i, letter := range []byte(letters) {
			a := &gavelv1.Attempt{Round: round.String(), Worker: fmt.Sprint("w", i), Result: []byte{letter}, CpuMillis: cpus[i], Status: build.StatusExited.String()}
			if letter == 'T' {
				a.Status = build.StatusTimeout.String()
			}
			b.Attempts = append(b.Attempts, a)
		}
	}
	add(build.RoundFirst, results)
	add(build.RoundRecheck, rechecks)
	return b
}

func TestAdviceNamesProcessorsOnlyIfTheyCanExplainTheResults(t *testing.T) {
	guilty, tools := disputed("aab", "aab", 0, 0, 0), disputed("aab", "aab", 8000, 8000, 1000)
	guilty.Slashed = []string{"w2"}
	tools.Reason = build.ReasonToolsDiffer
	for name, c := range map[string]struct {
		build *gavelv1.Build
		limit int64
		want  string
	}{
		"two against two":             {disputed("abab", "aba", 8000, 2000, 8000, 1500), 0, ": 2 on w1, w3; 8 on w0, w2. If the result depends on that number, set --cpus 2, or cpus = 2 in gavel.toml"},
		"a lone dissenter":            {disputed("aaaab", "aaa", 8000, 8000, 8000, 8000, 1000), 0, ": 1 on w4; 8 on w0, w1, w2 and 1 more. If"},
		"a limit above one machine":   {disputed("aab", "aab", 8000, 4000, 1000), 2000, ": 1 on w2; 2 on w0, w1. If"},
		"a worker states nothing":     {disputed("aab", "aab", 8000, 8000, 0), 0, "If the result depends on their number, set --cpus 1, or cpus = 1 in gavel.toml"},
		"a limit that all have":       {disputed("aab", "aab", 8000, 8000, 2000), 2000, ""},
		"a limit, and no statement":   {disputed("aab", "aab", 0, 0, 0), 1000, ""},
		"guilty, and no statement":    {guilty, 0, ""},
		"machines of one size differ": {disputed("abb", "abb", 8000, 8000, 1000), 0, ""},
		"a flaky command":             {disputed("aab", "aac", 8000, 8000, 1000), 0, ""},
		"only a timeout differs":      {disputed("aaT", "aaT", 8000, 8000, 1000), 0, ""},
		"all agree":                   {disputed("aaa", "", 8000, 8000, 1000), 0, ""},
		"the tools differ":            {tools, 0, ""},
	} {
		if got := ProcessorAdvice(c.build, c.limit, CureByFlag); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: the advice is %q, want %q", name, got, c.want)
		}
	}
}
