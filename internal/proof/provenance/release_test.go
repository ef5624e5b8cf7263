package provenance

import (
	"strings"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func TestOnlyReproducedJobsOfOneReleaseGetItsStatement(t *testing.T) {
	commit := strings.Repeat("a", 40)
	job := func(output string) *Facts {
		return &Facts{
			Of:  &attest.Provenance{Result: &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: output, Type: build.OutputFile}}}},
			Row: lineage.Alone, Salt: "gavel release 2: job " + output + " of gavel.toml, commit " + commit + ", tag v1",
			Assurance: assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 2},
		}
	}
	raw, err := Release([]*Facts{job("app"), job("doc")})
	for _, want := range []string{`"name":"app"`, `"name":"doc"`, `"gitCommit":"` + commit, `"tag":"v1"`} {
		if err != nil || strings.Count(string(raw), want) != 1 {
			t.Errorf("want %s once in %s: %v", want, raw, err)
		}
	}
	for story, change := range map[string]func(*Facts){
		"another tag":     func(f *Facts) { f.Salt += ".1" },
		"another commit":  func(f *Facts) { f.Salt = strings.Replace(f.Salt, "commit a", "commit b", 1) },
		"no release":      func(f *Facts) { f.Salt = "" },
		"a row":           func(f *Facts) { f.Row = 0 },
		"withdrawn":       func(f *Facts) { f.Assurance.Withdrawn = true },
		"not built again": func(f *Facts) { f.Assurance = assurance.Assurance{Verdict: assurance.Unsampled} },
		"failed":          func(f *Facts) { f.Of.Result.ExitCode = 1 },
	} {
		second := job("doc")
		change(second)
		if _, err := Release([]*Facts{job("app"), second}); err == nil {
			t.Errorf("%s: there is a statement", story)
		}
	}
}
