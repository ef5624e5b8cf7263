package citokens

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"gavel/api/openid"
	"gavel/internal/proof/cirun"
	"gavel/internal/testkit/issuertest"
	"gavel/raftfsm/build"
)

type claims = issuertest.Claims

var (
	cluster, key = build.ID{1}, []byte("key")
	push         = issuertest.GitHub("push", "refs/heads/main")
	audience     = openid.Audience(build.GitHub, cluster, key)
)

func rules(i *issuertest.Issuer, system string, pullRequests bool) []*build.CIRule {
	return []*build.CIRule{{System: system, Issuer: i.URL, Repository: "Acme/app", RepositoryID: "74", Refs: []string{"refs/heads/main", "refs/tags/v*"}, PullRequests: pullRequests, LifeMillis: 1000}}
}

func TestWhichJobsAreAccepted(t *testing.T) {
	i, now := issuertest.New(t), time.Now()
	const hub, lab, own, isolated = build.GitHub, build.GitLab, "its own", "isolated"
	var checker Checker
	for _, c := range []struct {
		system string
		change claims
		want   string
	}{
		{hub, nil, own},
		{hub, claims{"ref": "refs/tags/v1.2", "event_name": "release"}, own},
		{hub, claims{"event_name": "pull_request", "ref": "refs/pull/1/merge"}, isolated},
		{hub, claims{"event_name": "pull_request_target"}, isolated},
		{hub, claims{"event_name": "workflow_run"}, isolated},
		{hub, claims{"event_name": "issue_comment"}, isolated},
		{hub, claims{"event_name": nil}, isolated},
		{hub, claims{"ref": "refs/heads/main2"}, "allows the branch or tag \"refs/heads/main2"},
		{hub, claims{"repository": "acme/app2"}, "no CI rule allows the repository"},
		{hub, claims{"repository_id": "75"}, "repository id 75"},
		{hub, claims{"aud": openid.Audience(hub, build.ID{2}, key)}, "audience"},
		{hub, claims{"aud": openid.Audience(hub, cluster, []byte("another key"))}, "audience"},
		{hub, claims{"aud": openid.Audience(lab, cluster, key)}, "audience"},
		{hub, claims{"aud": []string{audience, "other"}}, "audience"},
		{hub, claims{"exp": now.Unix() - 1}, "expired"},
		{hub, claims{"nbf": now.Unix() + 3000}, "nbf"},
		{hub, claims{"iat": now.Unix() - 3601}, "older than an hour"},
		{hub, claims{"jti": nil}, "lacks"},
		{lab, nil, own},
		{lab, claims{"job_project_path": nil, "job_project_id": nil, "project_id": 74}, own},
		{lab, claims{"pipeline_source": "merge_request_event", "job_project_path": nil, "job_project_id": nil}, isolated}, // a fork's, before 18.2.2
		{lab, claims{"pipeline_source": "merge_request_event", "project_path": "fork/app", "project_id": "9"}, isolated},
		{lab, claims{"project_path": "fork/app"}, isolated},
		{lab, claims{"pipeline_source": "parent_pipeline"}, isolated},
		{lab, claims{"project_path": "fork/app", "job_project_path": "fork/app"}, "no CI rule allows the repository"},
		{lab, claims{"ref_type": "tag"}, "allows the branch or tag \"refs/tags/main"},
		{lab, claims{"aud": openid.Audience(lab, build.ID{2}, key)}, "audience"},
	} {
		token := i.Token(openid.Audience(c.system, cluster, key), map[string]claims{hub: push, lab: issuertest.GitLab("push", "main")}[c.system], c.change)
		for _, pullRequests := range []bool{true, false} {
			got := own
			if job, _, err := checker.Check(t.Context(), cluster, rules(i, c.system, pullRequests), token, key, now); err != nil {
				got = err.Error()
			} else if job.Isolated {
				got = isolated
			}
			if c.want == isolated && !pullRequests {
				c.want = "--pull-requests"
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s %v: %s, want %s", c.system, c.change, got, c.want)
			}
		}
	}
	if n := i.Asked.Load(); n != 2 {
		t.Errorf("the issuer was asked %d times for its two documents", n)
	}
}

func TestDemands(t *testing.T) {
	i := issuertest.New(t)
	type demands = build.CIDemands
	const hub, lab, ci = build.GitHub, build.GitLab, ".github/workflows/ci.yml"
	tag := func(protected any) claims { return claims{"ref_type": "tag", "ref": "v1", "ref_protected": protected} }
	var checker Checker
	for _, c := range []struct {
		system string
		demands
		change  claims
		refusal string
	}{
		{lab, demands{}, tag("false"), "Protect the tag"}, // as a rule of a release is stored
		{lab, demands{}, tag(nil), "Protect the tag"},
		{lab, demands{}, tag("true"), ""},
		{lab, demands{UnprotectedTags: true}, tag("false"), ""},
		{hub, demands{}, claims{"ref": "refs/tags/v1"}, ""},
		{lab, demands{Protected: true}, nil, "not protected"},
		{lab, demands{Protected: true}, claims{"ref_protected": "true"}, ""},
		{hub, demands{Protected: true}, nil, "not protected"},
		{hub, demands{Protected: true}, claims{"ref_protected": nil}, "not protected"},
		{hub, demands{Protected: true}, claims{"ref_protected": true}, ""},
		{hub, demands{Protected: true}, claims{"event_name": "pull_request"}, ""},
		{hub, demands{Environment: "prod"}, nil, "does not allow this job's environment"},
		{hub, demands{Environment: "prod"}, claims{"event_name": "pull_request"}, "does not allow this job's environment"},
		{hub, demands{Environment: "prod"}, claims{"environment": "Prod"}, ""},
		{lab, demands{Environment: "prod"}, claims{"environment": "Prod"}, "does not allow this job's environment"},
		{lab, demands{Environment: "prod"}, claims{"environment": "prod"}, ""},
		{hub, demands{Workflow: ci}, nil, ""},
		{hub, demands{Workflow: ".github/workflows/release.yml"}, nil, "does not allow this job's workflow"},
		{hub, demands{Workflow: ci}, claims{"workflow_ref": "acme/app/" + ci + "@x.yml@refs/heads/main"}, "does not allow this job's workflow"},
		{hub, demands{Workflow: ci}, claims{"workflow_ref": "acme/lib/" + ci + "@refs/heads/main"}, "does not allow this job's workflow"},
		{hub, demands{Workflow: ci}, claims{"workflow_ref": "acme/app/" + ci + "@refs/heads/other"}, "does not allow this job's workflow"},
		{lab, demands{Workflow: ".gitlab-ci.yml"}, nil, ""},
		{lab, demands{Workflow: ".gitlab-ci.yml"}, claims{"ci_config_ref_uri": nil}, "does not allow this job's workflow"},
		{lab, demands{Workflow: ".gitlab-ci.yml"}, claims{"ci_config_ref_uri": "gitlab.example/other/acme/app//.gitlab-ci.yml@refs/heads/main"}, "does not allow this job's workflow"},
	} {
		all := rules(i, c.system, true)
		all[0].Demands = c.demands
		token := i.Token(openid.Audience(c.system, cluster, key), map[string]claims{hub: push, lab: issuertest.GitLab("push", "main")}[c.system], c.change)
		_, _, err := checker.Check(t.Context(), cluster, all, token, key, time.Now())
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s %+v, %v: %v, want %q", c.system, c.demands, c.change, err, c.refusal)
		}
	}
}

func TestRunHasTheClaims(t *testing.T) {
	i := issuertest.New(t)
	var checker Checker
	run := func(system string, all ...claims) *cirun.Run {
		t.Helper()
		_, _, r, err := checker.CheckRun(t.Context(), cluster, rules(i, system, true), i.Token(openid.Audience(system, cluster, key), all...), key, time.Now())
		if err != nil || !r.Fits() {
			t.Fatal(r, err)
		}
		return r
	}
	const about = "/acme/app, commit " + issuertest.Commit + ", ref refs/heads/main, workflow "
	hub, lab := run(build.GitHub, push), run(build.GitLab, issuertest.GitLab("push", "main"), claims{"pipeline_id": 4711})
	if want := "a job of " + i.URL + about + "acme/app/.github/workflows/ci.yml@refs/heads/main, run 4711"; hub.String() != want {
		t.Errorf("%s, want %s", hub, want)
	}
	if want := "a job of " + i.URL + about + "gitlab.example/acme/app//.gitlab-ci.yml@refs/heads/main, run 4711"; lab.String() != want {
		t.Errorf("%s, want %s", lab, want)
	}
	if again := run(build.GitHub, push); again.Salt == hub.Salt {
		t.Error("two tokens have one salt, so the log's readers could guess the claims")
	}
	long := strings.Repeat("x", 400)
	odd := run(build.GitHub, push, claims{"sha": "main", "workflow_ref": long + "x", "run_id": []int{1}, "run_attempt": "a\x00"})
	if odd.Commit+odd.Workflow+odd.Run+odd.Attempt != "" {
		t.Errorf("malformed claims are kept: %+v", odd)
	}
	run(build.GitHub, push, claims{"ref": long, "event_name": long, "environment": long, "workflow_ref": long, "run_id": long, "run_attempt": long})
}

func TestOnlyTheNamedIssuerCounts(t *testing.T) {
	named, other, now := issuertest.New(t), issuertest.New(t), time.Now()
	var checker Checker
	check := func(token string) error {
		now = now.Add(keepFor)
		_, _, err := checker.Check(t.Context(), cluster, rules(named, build.GitHub, false), token, key, now)
		return err
	}
	old, forged := named.Token(audience, push), other.Token(audience, push, claims{"iss": named.URL})
	if err := check(old); err != nil {
		t.Fatal(err)
	}
	named.NewKey()
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + strings.Split(old, ".")[1] + "."
	for what, token := range map[string]string{"a withdrawn key": old, "another key": forged, "no key": unsigned, "another issuer": other.Token(audience, push)} {
		if err := check(token); err == nil || errors.Is(err, ErrUnreachable) {
			t.Errorf("a token of %s: %v", what, err)
		}
	}
	if err := check(named.Token(audience, push)); err != nil {
		t.Errorf("a token of the new key: %v", err)
	}
	for _, keys := range []string{other.URL + "/keys", named.URL + "/moved?to=" + other.URL + "/keys"} {
		named.KeysURL.Store(keys)
		if err := check(forged); !errors.Is(err, ErrUnreachable) {
			t.Errorf("keys at %s: %v", keys, err)
		}
	}
	if n := other.Asked.Load(); n != 0 {
		t.Errorf("an issuer that no rule names was asked %d times", n)
	}
}
