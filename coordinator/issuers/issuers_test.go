package issuers

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"gavel/api/openid"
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
		{hub, claims{"ref": "refs/heads/main2"}, "names \"refs/heads/main2"},
		{hub, claims{"repository": "acme/app2"}, "no rule names the repository"},
		{hub, claims{"repository_id": "75"}, "another id"},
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
		{lab, claims{"project_path": "fork/app", "job_project_path": "fork/app"}, "no rule names the repository"},
		{lab, claims{"ref_type": "tag"}, "names \"refs/tags/main"},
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
