package npm

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
)

func TestReplacedHosts(t *testing.T) {
	const public, old = "https://registry.npmjs.org/@a/b/-/b-1.0.0.tgz", "https://old.example/api/npm/@a/b/-/b-1.0.0.tgz"
	for _, c := range []struct{ registry, rule, in, want string }{
		{"", "", public, public},
		{"", "", "http://registry.npmjs.org/a/-/a-1.0.0.tgz", "https://registry.npmjs.org/a/-/a-1.0.0.tgz"},
		{"https://new.example/api/npm", "", public, "https://new.example/api/npm/@a/b/-/b-1.0.0.tgz"},
		{"https://new.example/", "npmjs", public, "https://new.example/@a/b/-/b-1.0.0.tgz"},
		{"https://new.example/", "never", public, public},
		{"https://new.example/api/npm/", "", old, old},
		{"https://new.example/api/npm/", "always", old, "https://new.example/api/npm/@a/b/-/b-1.0.0.tgz"},
		{"https://new.example/api/npm/", "old.example", old, "https://new.example/api/npm/@a/b/-/b-1.0.0.tgz"},
		{"https://new.example/npm/", "https://old.example/api/npm/", old, "https://new.example/npm/@a/b/-/b-1.0.0.tgz"},
		{"https://new.example/npm/", "https://old.example/api/np", old, old},
		{"https://new.example/", "always", "https://old.example/a%2fb.tgz?x=1", "https://new.example/a%2fb.tgz?x=1"},
	} {
		_, project := alone(t, nil)
		t.Setenv("npm_config_registry", c.registry)
		t.Setenv("npm_config_replace_registry_host", c.rule)
		if got, err := settingsOf(t, project).replaceRegistryHost(c.in); err != nil || got != c.want {
			t.Errorf("registry %q, rule %q: %s is asked as %s, %v; want %s", c.registry, c.rule, c.in, got, err, c.want)
		}
	}
}

func TestCredentials(t *testing.T) {
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("me:päss:word"))
	_, project := alone(t, map[string]string{
		"project/.npmrc": "//corp.example/:_authToken=${UNSET}\n",
		"home/.npmrc": `registry=https://old.example/npm/
_auth=b2xk
//token.example/:_authToken=top
//token.example/api/deep/:_authToken=deep
//token.example/noslash:_authToken=noslash
//port.example:8443/:_auth=` + strings.TrimPrefix(basic, "Basic ") + `
//user.example/:username=me
//user.example/:_password=` + base64.StdEncoding.EncodeToString([]byte("päss:word")) + `
//half.example/:username=me
//corp.example/:_authToken=lower
`})
	s := settingsOf(t, project)
	for address, want := range map[string]string{
		"https://token.example/a/-/a-1.0.0.tgz":          "Bearer top",
		"https://token.example:443/a":                    "Bearer top",
		"https://TOKEN.example/a":                        "Bearer top",
		"https://token.example:8443/a":                   "",
		"https://token.example/api/a":                    "Bearer top",
		"https://token.example/api/deep/a/-/a-1.0.0.tgz": "Bearer deep",
		"https://token.example/api/deeper/a":             "Bearer top",
		"https://token.example/noslash/a":                "Bearer noslash",
		"https://port.example:8443/a":                    basic,
		"https://port.example/a":                         "",
		"https://user.example/a":                         basic,
		"https://half.example/a":                         "",
		"https://example/a":                              "",
		"https://evil.example/token.example/a":           "",
		"https://token.example.evil.example/a":           "",
		"https://old.example/npm/a/-/a-1.0.0.tgz":        "Basic b2xk",
		"https://old.example/other/a":                    "Basic b2xk", // the host of the package's registry
		"https://old.example:8443/other/a":               "",
		"http://old.example/other/a":                     "",
		"https://corp.example/a":                         "", // the project's line counts, and its variable is not set
	} {
		from, err := s.source("a", address)
		if err != nil {
			t.Fatal(err)
		}
		if got := from.Header.Get("Authorization"); got != want {
			t.Errorf("%s gets %q, want %q", address, got, want)
		}
	}
}

func TestWays(t *testing.T) {
	_, project := alone(t, map[string]string{
		"project/.npmrc": "https-proxy=http://proxy.example:3128/\nnoproxy=.corp.example, direct.example\ncafile=ca.pem\nstrict-ssl=false\n",
		"project/ca.pem": "certificates",
	})
	s := settingsOf(t, project)
	for host, proxied := range map[string]bool{"registry.npmjs.org": true, "a.corp.example": false, "corp.example": false, "notcorp.example": true, "direct.example": false} {
		v := s.via(host)
		if got := v.Proxy != ""; got != proxied || !v.Insecure || !strings.HasSuffix(v.CAFile, "ca.pem") {
			t.Errorf("%s is reached by %+v", host, v)
		}
	}
}

// A user must be told why a registry is asked without credentials that seem to be there.
func TestNotesAboutCredentials(t *testing.T) {
	_, project := alone(t, map[string]string{"home/.npmrc": `@a:registry=https://git.example/groups/1/npm/
//git.example/groups/1/npm/:_authToken=secret
//corp.example/:_authToken=${MY_TOKEN}
//mutual.example/:certfile=/c
ca="PEM"
`})
	var notes []string
	s, err := readSettings(project, func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) })
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"@a/b": "Bearer secret", "@other/b": "", "b": ""} {
		if file, err := s.source(name, "https://git.example/projects/2/npm/a.tgz"); err != nil || file.Header.Get("Authorization") != want {
			t.Errorf("%s: %+v, %v", name, file, err)
		}
	}
	if _, err := s.credentials(&url.URL{Scheme: "https", Host: "corp.example", Path: "/"}); err != nil {
		t.Fatal(err)
	}
	s.warnUnsupported()
	for _, want := range []string{"MY_TOKEN", "//mutual.example/:certfile", "setting ca"} {
		if !slices.ContainsFunc(notes, func(n string) bool { return strings.Contains(n, want) }) {
			t.Errorf("no note names %s: %q", want, notes)
		}
	}
	if strings.Contains(strings.Join(notes, ""), "secret") {
		t.Errorf("a note has a secret: %q", notes)
	}
}

func TestAWorkspacesRegistryGetsNoCredentialsWithoutAPrefix(t *testing.T) {
	_, project := alone(t, map[string]string{"project/pnpm-workspace.yaml": "registry: https://other.example/\n", "home/.npmrc": "registry=https://corp.example/\n_authToken=secret\n"})
	s := settingsOf(t, project)
	s.addWorkspaceRegistries()
	for host, want := range map[string]string{"other.example": "", "corp.example": "Bearer secret"} {
		if file, err := s.source("a", "https://"+host+"/a.tgz"); err != nil || file.Header.Get("Authorization") != want {
			t.Errorf("%s: %+v, %v", host, file, err)
		}
	}
}

func TestTheBuildsNpmrcHasNoSecrets(t *testing.T) {
	r := &lockReader{settings: &settings{project: values{
		"@a:registry": "https://host.example/secret/", "@b:_authToken": "secret", "site": "https://me:secret@host.example", "node-linker": "hoisted",
	}}, wanted: &wanted{}}
	r.Written = map[string][]byte{}
	r.writeNpmrc(values{})
	if got := string(r.Written[fetch.InProject(".npmrc")]); got != "node-linker=hoisted\n" {
		t.Errorf("the build gets %q", got)
	}
}
