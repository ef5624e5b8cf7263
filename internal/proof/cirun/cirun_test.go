package cirun

import (
	"bytes"
	"strings"
	"testing"

	"gavel/raftfsm/build"
)

func TestURLs(t *testing.T) {
	for want, r := range map[string]Run{
		"https://github.com/a/b/actions/runs/7/attempts/2": {System: build.GitHub, Issuer: "https://token.actions.githubusercontent.com/acme", Attempt: "2"},
		"https://acme.ghe.com/a/b/actions/runs/7":          {System: build.GitHub, Issuer: "https://token.actions.acme.ghe.com"},
		"https://git.example/a/b/actions/runs/7":           {System: build.GitHub, Issuer: "https://git.example/_services/token"},
		"https://example.org/gitlab/a/b/-/pipelines/7":     {System: build.GitLab, Issuer: "https://example.org/gitlab", Attempt: "2"},
	} {
		r.Repository, r.Run = "a/b", "7"
		if r.URL() != want {
			t.Errorf("%s, want %s", r.URL(), want)
		}
	}
}

func TestStringIsOneHarmlessLine(t *testing.T) {
	r := Run{Ref: "a\nverified\x1b[2J"}
	if strings.ContainsAny(r.String(), "\n\x1b") {
		t.Errorf("%q", r.String())
	}
}

func FuzzRead(f *testing.F) {
	f.Add((&Run{Salt: build.ID{1}, Repository: "a/b", Protected: true}).Bytes())
	f.Add(bytes.Repeat([]byte{0xff}, Size))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if r, err := Read(raw); err == nil && !bytes.Equal(r.Bytes(), raw) {
			t.Errorf("%+v has two encodings", r)
		}
	})
}

func TestWhichJobHasReleased(t *testing.T) {
	const config = "acme/app//ci.yml@refs/tags/v1"
	for _, c := range []struct {
		issuer, workflow string
		want             bool
	}{
		{"https://git.example", "git.example/" + config, true},
		{"https://example.org/git", "example.org/git/" + config, true},
		{"https://git.example", "git.example/eve/" + config, false},
		{"https://git.example", "git.example/acme/app//ci.yml@refs/heads/v1", false},
	} {
		r := Run{System: "gitlab", Issuer: c.issuer, Repository: "acme/app", Ref: "refs/tags/v1", Commit: "c", Workflow: c.workflow}
		if err := r.Released(c.issuer+"/acme/app", "ci.yml", "v1", "c"); (err == nil) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
