package dossier_test

import (
	"path/filepath"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// The report said "a forgery had a chance of up to 0 %", and called the workers of one machine independent.
func TestAPassedReportGivesACountAndNoChance(t *testing.T) {
	l := books(t)
	for _, b := range l.built {
		r, err := dossier.Check(l.dossier(t, b), l.trust())
		check(t, err)
		if !r.Verified() {
			continue
		}
		proven := strings.Join(r.Proven, "\n")
		if !strings.HasPrefix(r.String(), "count: ") || strings.Contains(r.String(), "chance") || strings.Contains(proven, "independent") {
			t.Errorf("the report is\n%s", r)
		}
		if want := len(b.transcript.Build.Agreeing()); r.Count.Machines != want {
			t.Errorf("the count is %v, but %d workers agree", r.Count, want)
		}
	}
}

// One cold run let all warm ones count.
func TestAWarmRunDoesNotCount(t *testing.T) {
	d := summarise(t, build.NewestRules, func(s *attest.Summary) { s.Agreed[0].Warm = true }, "app", "app")
	request := dossier.Request{Bundle: filepath.Join(d.dir, dossier.FileSummary), Key: filepath.Join(d.dir, dossier.FileClusterKey), File: d.put("app", "app"), Lax: true, AllowTrial: true}
	const count = "2 machines of 1 operator (all on one host; not counting 1 warm run)"
	for validators, want := range map[int]string{0: "count: " + count, 1: "the farm's genesis is missing", 2: "it has " + count} {
		request.Validators = validators
		r, err := request.Check(t.Context())
		check(t, err)
		if r.Verified() != (validators == 0) || !strings.Contains(r.String(), want) {
			t.Errorf("with a demand of %d the report is\n%s", validators, r)
		}
	}
}
