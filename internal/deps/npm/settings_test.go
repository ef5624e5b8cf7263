package npm

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"gavel/internal/testkit/files"
	"gavel/internal/testkit/userinputtest"
)

// alone makes a home and a project with files in them, and hides this machine's own settings.
func alone(t *testing.T, content map[string]string) (home, project string) {
	t.Helper()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(strings.ToLower(name), "npm_config_") {
			t.Setenv(name, "") // npm ignores empty ones
		}
	}
	for _, name := range []string{"PATH", "PREFIX", "NODE_EXTRA_CA_CERTS", "NO_PROXY", "no_proxy"} {
		t.Setenv(name, "")
	}
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"home/": "", "project/package.json": "{}"})
	files.Write(t, dir, content)
	home = filepath.Join(dir, "home")
	t.Setenv("HOME", home)
	return home, filepath.Join(dir, "project")
}

func settingsOf(t *testing.T, project string) *settings {
	t.Helper()
	s, err := readSettings(project, func(string, ...any) {})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The values are those that npm 10.8 gives for the same files.
func TestSettings(t *testing.T) {
	t.Setenv("HOST", "corp.example")
	_, project := alone(t, map[string]string{
		"project/.npmrc": `; comment
# another
registry = https://${HOST}/npm/   ; why
@a:registry="https://a.example/\u0061/"
@b:registry='https://b.example/'
init-author-name = "x;y"
init-author-url
tag=${UNSET}-${HOST}
message=\${HOST} \\${HOST}
optional=a${UNSET?}b
noproxy[]=one.example
noproxy[]=two.example
cafile=sub/ca.pem
user-agent = "a\tb"
${HOST}-key=odd
scope=first
scope=second
escaped=a\;b\#c#d
proxy=null
  indented = yes
empty=
[section]
depth=3
`,
		"home/.npmrc":           "registry=https://user.example/\n@a:registry=https://wrong.example/\n@u:registry=https://u.example/\ncache=~/kept\nproxy=http://proxy.example:1/\nprefix=~/prefix\n",
		"home/prefix/etc/npmrc": "@g:registry=https://g.example/\n@u:registry=https://wrong.example/\n",
	})
	t.Setenv("NPM_CONFIG_TAG_VERSION_PREFIX", "zz")
	t.Setenv("npm_config_@E:registry", "https://e.example/")
	s := settingsOf(t, project)
	for name, want := range map[string]string{
		"registry": "https://corp.example/npm/", "@a:registry": "https://a.example/a/", "@b:registry": "https://b.example/",
		"@u:registry": "https://u.example/", "@g:registry": "https://g.example/", "@e:registry": "https://e.example/",
		"init-author-name": "x;y", "init-author-url": "true", "tag": "${UNSET}-corp.example", "message": "${HOST} ${HOST}",
		"optional": "ab", "noproxy": "one.example\n\ntwo.example", "user-agent": "a\tb", "corp.example-key": "odd", "scope": "second",
		"escaped": "a;b#c", "proxy": "", "indented": "yes", "empty": "", "depth": "", "tag-version-prefix": "zz",
	} {
		if got := s.get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if got, want := s.path("cafile"), filepath.Join(project, "sub", "ca.pem"); got != want {
		t.Errorf("cafile is %s, want %s", got, want)
	}
	if got, want := s.cache(), filepath.Join(os.Getenv("HOME"), "kept"); got != want {
		t.Errorf("the cache is %s, want %s", got, want)
	}
}

func TestWhereSettingsAre(t *testing.T) {
	home, project := alone(t, map[string]string{
		"home/.npmrc":   "registry=https://wrong.example/",
		"elsewhere":     "registry=https://user.example/\nglobalconfig=" + "~/global",
		"home/global":   "@g:registry=https://g.example/",
		"lib/npm/npmrc": "@p:registry=https://packed.example/", "lib/npm/bin/npm-cli.js": "#!/bin/sh",
	})
	top := filepath.Dir(home)
	files.Write(t, top, map[string]string{"bin/": ""})
	if err := os.Chmod(filepath.Join(top, "lib/npm/bin/npm-cli.js"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../lib/npm/bin/npm-cli.js", filepath.Join(top, "bin", "npm")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Join(top, "bin"))
	t.Setenv("npm_config_userconfig", filepath.Join(top, "elsewhere"))
	s := settingsOf(t, project)
	for name, want := range map[string]string{"registry": "https://user.example/", "@g:registry": "https://g.example/", "@p:registry": "https://packed.example/"} {
		if got := s.get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestSettingsAsPeopleSaveThem(t *testing.T) {
	userinputtest.Hold(t, userinputtest.Ways("registry=https://corp.example/\n//corp.example/:_authToken=abc\nstrict-ssl=false\n"), parseINI)
}

// Settings that are written in quotes must mean the same.
func FuzzINI(f *testing.F) {
	for _, text := range []string{"a=b", "a", "a[]=1\na[]=2", `"a"="b\n"`, "a='b' ; c", `a=b\;c`, "[s]\na=b", "//h/:_auth=YQ==\r\n", "${A}=${B?}\\${C}"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		v, err := parseINI(raw)
		if err != nil {
			return
		}
		var out strings.Builder
		for name, value := range v {
			expand(name + value)
			if !utf8.ValidString(name) || !utf8.ValidString(value) || strings.HasSuffix(name, "[]") {
				return // quotes cannot hold them
			}
			fmt.Fprintf(&out, "%s=%s\n", strings.ReplaceAll(string(must(json.Marshal(name))), "=", `\u003d`), must(json.Marshal(value)))
		}
		if again, err := parseINI([]byte(out.String())); err != nil || !maps.Equal(v, again) {
			t.Errorf("%q means %q, %v; want %q", out.String(), again, err, v)
		}
	})
}
