package openid

import (
	"encoding/base64"
	"testing"

	"gavel/raftfsm/build"
)

func rule(system string) *build.CIRule {
	return &build.CIRule{System: system, Issuer: "https://ci.example", Repository: "a/b", Refs: []string{"refs/heads/*"}, LifeMillis: 1000}
}

func TestCheckRule(t *testing.T) {
	if err := CheckRule(rule(build.GitLab)); err != nil {
		t.Fatal(err)
	}
	for what, change := range map[string]func(*build.CIRule){
		"plain text":                func(r *build.CIRule) { r.Issuer = "http://ci.example" },
		"a password":                func(r *build.CIRule) { r.Issuer = "https://a:b@ci.example" },
		"a URL for a path":          func(r *build.CIRule) { r.Repository = "https://ci.example/a/b" },
		"all repositories":          func(r *build.CIRule) { r.Repository = "a/*" },
		"no branch":                 func(r *build.CIRule) { r.Refs = nil },
		"an empty branch":           func(r *build.CIRule) { r.Refs[0] = "refs/heads/" },
		"a * inside":                func(r *build.CIRule) { r.Refs[0] = "refs/heads/*/x" },
		"a pattern of environments": func(r *build.CIRule) { r.Demands.Environment = "review/*" },
		"a workflow with a ref":     func(r *build.CIRule) { r.Demands.Workflow = "ci.yml@main" },
		"a workflow outside":        func(r *build.CIRule) { r.System, r.Demands.Workflow = build.GitHub, "ci/x.yml" },
		"no tag to allow":           func(r *build.CIRule) { r.Demands.UnprotectedTags = true },
		"no ref to protect":         func(r *build.CIRule) { r.Refs, r.PullRequests, r.Demands.Protected = nil, true, true },
		"a long life":               func(r *build.CIRule) { r.LifeMillis = build.MaxJobMillis + 1 },
	} {
		r := rule(build.GitLab)
		change(r)
		if CheckRule(r) == nil {
			t.Errorf("a rule with %s is accepted", what)
		}
	}
}

// Every repository at an issuer can get a token, and anybody can run an issuer.
func TestARuleMatchesOnlyItsIssuerAndRepository(t *testing.T) {
	for _, c := range []struct {
		issuer, repository string
		matches            bool
	}{
		{"https://ci.example", "a/b", true},
		{"https://ci.example", "A/B", true},
		{"https://ci.example", "a/bc", false},
		{"https://other.example", "a/b", false},
	} {
		job := &Claims{Issuer: c.issuer, Repository: c.repository, Ref: "refs/heads/main", Event: "push"}
		if _, _, err := job.Match([]*build.CIRule{rule(build.GitHub)}); (err == nil) != c.matches {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(`{"iss":"https://ci.example","jti":"1","iat":1,"exp":9999,"repository":"a/b","event_name":"push","ref":"refs/heads/x"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		c, err := Read("e30." + base64.RawURLEncoding.EncodeToString(raw) + ".")
		if err != nil {
			return
		}
		if until := c.Use(nil).ExpiresWallMillis; until <= 0 || until > c.IssuedAt*1000+build.MaxTokenMillis {
			t.Errorf("%+v is accepted until %d", c, until)
		}
		if _, isolated, _ := c.Match([]*build.CIRule{rule(build.GitHub), rule(build.GitLab)}); isolated {
			t.Errorf("%+v is accepted as a pull request", c)
		}
	})
}
