package attest_test

import (
	"bytes"
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func stated(s *attest.Summary) *attest.Summary {
	s.Form = attest.FormStated
	return s
}

// slsaFields returns what a reader sees who knows only SLSA's fields.
func slsaFields(t *testing.T, s *attest.Summary) (verifier, result string, levels []string) {
	t.Helper()
	var st struct {
		Predicate struct {
			Verifier           struct{ ID string }
			VerificationResult string
			VerifiedLevels     []string
		}
	}
	if err := json.Unmarshal(summaryStatement(t, s), &st); err != nil {
		t.Fatal(err)
	}
	return st.Predicate.Verifier.ID, st.Predicate.VerificationResult, st.Predicate.VerifiedLevels
}

// Summaries once said PASSED although the command had failed or an output differed from the
// published digest. Readers who ignored gavel's own fields trusted the file.
func TestSLSAFieldsAloneDoNotMislead(t *testing.T) {
	good := func() *attest.Summary {
		s := stated(sampleSummary())
		s.Expected[1].Match = true
		return s
	}
	for what, c := range map[string]struct {
		change func(*attest.Summary)
		why    string
	}{
		"all is well":      {func(*attest.Summary) {}, ""},
		"exit code":        {func(s *attest.Summary) { s.ExitCode = 1 }, "exit code 1"},
		"killed":           {func(s *attest.Summary) { s.Status, s.Signal = build.StatusSignaled, 9 }, "signaled"},
		"time ran out":     {func(s *attest.Summary) { s.Status = build.StatusTimeout }, "timeout"},
		"output missing":   {func(s *attest.Summary) { s.Status = build.StatusMissingOutput }, "missing-output"},
		"other digest":     {func(s *attest.Summary) { s.Expected[1].Match = false }, "log does not match the published digest"},
		"contested":        {func(s *attest.Summary) { s.Verdict = build.NonDeterministic }, "no independent party"},
		"unsampled":        {func(s *attest.Summary) { s.Verdict = build.Unsampled }, ""},
		"unsampled failed": {func(s *attest.Summary) { s.Verdict, s.ExitCode = build.Unsampled, 2 }, "exit code 2"},
	} {
		s := good()
		c.change(s)
		_, result, levels := slsaFields(t, s)
		want := map[bool]string{true: "PASSED", false: "FAILED"}[c.why == ""]
		if result != want || len(levels) != 1 || (levels[0] == "FAILED") != (want == "FAILED") || s.Passed() != (c.why == "") {
			t.Errorf("%s: %s at %q, want %s", what, result, levels, want)
		}
		if got := s.Shortcoming(); !strings.Contains(got, c.why) || (got == "") != (c.why == "") {
			t.Errorf("%s: the reason is %q, want %q", what, got, c.why)
		}
	}
}

// The verifier of a simulated farm once had the same id as that of a real farm.
func TestSimulatedFarmIsAnotherVerifier(t *testing.T) {
	s := stated(sampleSummary())
	real, _, _ := slsaFields(t, s)
	s.Simulated = true
	simulated, _, _ := slsaFields(t, s)
	if strings.HasPrefix(simulated, strings.TrimSuffix(real, hexOf(s.Cluster))) || simulated != attest.FormStated.VerifierID(s.Cluster, true) {
		t.Errorf("simulated %s, real %s", simulated, real)
	}
	// The field and the verifier's id must agree.
	forged := bytes.Replace(summaryStatement(t, s), []byte(`"gavel_simulated":true`), []byte(`"gavel_simulated":false`), 1)
	if _, err := attest.ParseSummary(forged); err == nil {
		t.Error("a simulated verifier says that it is real")
	}
}

// No name in a newer statement is below a domain that somebody could own. Each is a URI with a
// version, as in-toto demands.
func TestNamesNeedNoOwner(t *testing.T) {
	p := sample()
	p.Form, p.Source = attest.FormStated, "git+https://example.org/project.git@"+strings.Repeat("ab", 20)
	for _, st := range [][]byte{statement(t, p), summaryStatement(t, stated(sampleSummary()))} {
		if bytes.Contains(st, []byte("gavel.dev")) {
			t.Errorf("it names gavel.dev:\n%s", st)
		}
	}
	seen := map[string]bool{}
	for _, f := range []attest.Form{attest.FormFirst, attest.FormStated} {
		for _, name := range []string{f.BuildType(), f.GitTreeRule(), f.BuilderID(sum("w"), false), f.BuilderID(sum("w"), true), f.VerifierID(sum("c"), true)} {
			u, err := url.Parse(name)
			if err != nil || u.Scheme == "" || u.Scheme != strings.ToLower(u.Scheme) || !strings.Contains(name, "/v1") || seen[name] {
				t.Errorf("%q is no name of its own, or no URI with a version: %v", name, err)
			}
			seen[name] = true
		}
	}
}

// Statements in both forms can be read and verified.
func TestBothFormsAreRead(t *testing.T) {
	pub, signer := ed25519Key(t)
	for _, f := range []attest.Form{attest.FormFirst, attest.FormStated} {
		p := sample()
		p.Form, p.Source, p.Simulated = f, "git+https://example.org/project.git@"+strings.Repeat("ab", 20), true
		bundle := bundleOf(t, statement(t, p), pub, signer)
		recipe, err := attest.ReadRecipe(bundle, pub)
		if err != nil || recipe.Form != f || recipe.Source != p.Source {
			t.Errorf("form %d: recipe %+v, %v", f, recipe, err)
		}
		r, err := attest.VerifyBundle(bundle, artifact, pub)
		if err != nil || !r.Simulated || r.BuildType != f.BuildType() || !strings.Contains(r.String(), "of build "+hexOf(p.Build)) {
			t.Errorf("form %d: %v\n%s", f, err, r)
		}
		s := sampleSummary()
		s.Form = f
		back, err := attest.ParseSummary(summaryStatement(t, s))
		if err != nil || back.Form != f || back.Cluster != s.Cluster {
			t.Errorf("form %d: %+v, %v", f, back, err)
		}
		r, err = attest.VerifyBundle(bundleOf(t, summaryStatement(t, s), pub, signer), artifact, pub)
		if err != nil || r.Summary == nil || r.Failed() != (f == attest.FormStated) { // its log differs from the published digest
			t.Errorf("form %d: %v\n%s", f, err, r)
		}
	}
	if got := attest.FormStated.Accepted(); len(got) != 2 || got[0] != attest.FormStated || got[1] != attest.FormFirst {
		t.Errorf("accepted forms are %v", got)
	}
	unknown := sample()
	unknown.Form = 99
	if _, err := unknown.Statement(); err == nil {
		t.Error("an unknown form was stated")
	}
}

func TestFormFollowsFromRules(t *testing.T) {
	for rules, want := range map[build.Rules]attest.Form{0: attest.FormFirst, build.RulesRepeat: attest.FormFirst, build.RulesStated: attest.FormStated} {
		if got := attest.FormUnder(rules); got != want {
			t.Errorf("rules %d: form %d, want %d", rules, got, want)
		}
	}
}
