package operating

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
)

// GitLab's template had no rules, so each push to a branch that the farm does not accept failed at its login.
func TestGitLabTemplateRunsExactlyWhereTheLoginSucceeds(t *testing.T) {
	var template map[string]struct{ Rules []gitLabRule }
	(&job{t: t}).read("packaging/gitlab/gavel.yml", &template)
	f := farmtest.New(t, "--coordinators", "1", "--workers", "1", "--private")
	for _, c := range []struct {
		flags, variables string // of gavel ci add, besides --branch main, and of the pipeline
		want             int    // how many of the pipelines below have the job
	}{
		{"--tag v*", "", 3},
		{"--tag v* --branch fix/*", "GAVEL_BRANCHES=/^(main|fix.*)$/", 4},
		{"--tag v* --unprotected-tags", "GAVEL_TAGS=/^v/", 4},
		{"--tag v* --pull-requests", "GAVEL_MERGE_REQUESTS=true", 5},
	} {
		issuer := issuertest.New(t)
		settings := accept(f, issuer, "gitlab", strings.Fields(c.flags)...)
		ran := 0
		for _, p := range []struct{ source, branch, tag, protected string }{
			{"push", "main", "", "true"}, {"schedule", "main", "", "true"}, {"push", "fix/a", "", "false"}, {"push", "other", "", "true"},
			{"push", "", "v1", "true"}, {"push", "", "v2", "false"}, {"merge_request_event", "", "", "false"}, {"trigger", "main", "", "true"},
		} {
			env := variables(append(slices.Concat(settings, strings.Fields(c.variables)), "CI_DEFAULT_BRANCH=main",
				"CI_PIPELINE_SOURCE="+p.source, "CI_COMMIT_BRANCH="+p.branch, "CI_COMMIT_TAG="+p.tag, "CI_COMMIT_REF_PROTECTED="+p.protected))
			claims := issuertest.Claims{"ref_protected": p.protected}
			if p.tag != "" {
				claims["ref_type"] = "tag"
			}
			t.Setenv("GAVEL_ID_TOKEN", issuer.Token("gavel:"+env["GAVEL_CLUSTER"], issuertest.GitLab(p.source, cmp.Or(p.branch, p.tag, "fix/a")), claims))
			t.Setenv("GAVEL_CLUSTER", env["GAVEL_CLUSTER"])
			t.Setenv("GAVEL_FARM", env["GAVEL_FARM"])
			code, _, said := farmtest.Call(t.Context(), "ci", "login", filepath.Join(t.TempDir(), "key"))
			runs := includes(t, template[".gavel"].Rules, env)
			if runs != (code == client.ExitDone) {
				t.Errorf("%s, %+v: the pipeline has the job: %t, and the login ends with %d: %s", c.flags, p, runs, code, said)
			}
			if runs {
				ran++
			}
		}
		if ran != c.want {
			t.Errorf("%s: %d pipelines have the job, want %d", c.flags, ran, c.want)
		}
		f.Cli(client.ExitDone, "ci", "remove", "gitlab")
	}
}

// gitLabRule is an entry of a job's rules.
type gitLabRule struct{ If, When string }

// includes reports whether a pipeline has a job. The first rule whose condition holds decides.
func includes(t *testing.T, rules []gitLabRule, env map[string]string) bool {
	for _, r := range rules {
		fails := func(term string) bool { return !termHolds(t, term, env) }
		if !slices.ContainsFunc(strings.Split(r.If, " && "), fails) {
			return r.When != "never"
		}
	}
	return len(rules) == 0
}

var gitLabTerm = regexp.MustCompile(`^\$(\w+)(?: (==|=~|!~) (\$\w+|"\w+"|null|/\S+/))?$`)

// termHolds evaluates one comparison of a rule. An empty variable stands for one that is not set.
func termHolds(t *testing.T, term string, env map[string]string) bool {
	m := gitLabTerm.FindStringSubmatch(term)
	if m == nil {
		t.Fatalf("the runner does not know the condition %q", term)
	}
	left, operator, right := env[m[1]], m[2], strings.Trim(m[3], `"`)
	if name, ok := strings.CutPrefix(right, "$"); ok {
		right = env[name]
	} else if m[3] == "null" {
		right = ""
	}
	switch operator {
	case "":
		return left != ""
	case "==":
		return left == right
	}
	return regexp.MustCompile(strings.Trim(right, "/")).MatchString(left) == (operator == "=~")
}

// A rule without --repository-id accepted whoever got the repository's name later.
func TestCIRuleRefusesALaterOwnerOfItsName(t *testing.T) {
	f, issuer := farmtest.New(t, "--coordinators", "3", "--workers", "1", "--private"), issuertest.New(t)
	cluster := variables(accept(f, issuer, "gitlab"))["GAVEL_CLUSTER"]
	f.Cli(client.ExitDone, "ci", "add", "rare", "--gitlab", "Acme/App", "--branch", "release", "--issuer", issuer.URL)
	logIn := func(branch, id, refusal string) {
		t.Helper()
		code, said := logInJob(t, f, issuer, cluster, branch, id)
		if (code == client.ExitDone) != (refusal == "") || !strings.Contains(said, refusal) {
			t.Errorf("a job of repository %s on %s ends with %d, want the refusal %q: %s", id, branch, code, refusal, said)
		}
	}
	logIn("other", "73", "allows the branch") // a refused job pins nothing
	logIn("main", "74", "")
	logIn("main", "75", "gavel ci remove gitlab")
	logIn("release", "75", "gavel ci remove rare") // no job has used that rule yet
	accept(f, issuer, "gitlab")                    // a repeated command renews nothing
	f.Stop()
	f.Start()
	logIn("main", "75", "--repository-id 75")
	logIn("release", "74", "")

	f.Cli(client.ExitDone, "ci", "remove", "gitlab")
	accept(f, issuer, "gitlab")
	logIn("main", "75", "")
	logIn("main", "74", "gavel ci remove gitlab")
	logIn("release", "75", "gavel ci remove rare")

	f.Cli(client.ExitDone, "ci", "add", "second", "--gitlab", "acme/app", "--branch", "release", "--issuer", issuer.URL, "--repository-id", "75")
	logIn("release", "75", "") // the first rule by name refuses, and the next accepts
}
