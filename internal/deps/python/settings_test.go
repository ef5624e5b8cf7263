package python

import (
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
	"gavel/internal/testkit/userinputtest"
)

// ownSettings has a test run without the settings of whoever runs it, and returns their home.
func ownSettings(t *testing.T) string {
	t.Helper()
	home := t.TempDir()
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "PIP_") {
			t.Setenv(name, "") // pip ignores an empty one
		}
	}
	for _, name := range []string{"VIRTUAL_ENV", "CONDA_PREFIX", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"} {
		t.Setenv(name, "")
	}
	t.Setenv("HOME", home)
	t.Setenv("NETRC", filepath.Join(home, ".netrc"))
	t.Setenv("XDG_CONFIG_HOME", "")
	t.Setenv("XDG_CONFIG_DIRS", filepath.Join(home, "xdg"))
	t.Setenv("PATH", filepath.Join(home, "bin"))
	return home
}

// Each place counts more than the one before it.
func TestOrderOfSettings(t *testing.T) {
	home := ownSettings(t)
	at := func(name string) string { return filepath.Join(home, name) }
	index := func(want string) {
		t.Helper()
		s, err := readSettings()
		if err != nil || s["index-url"] != want {
			t.Errorf("index-url is %q, %v; want %s", s["index-url"], err, want)
		}
	}
	write := func(name, url string) {
		files.Write(t, home, map[string]string{name: "[global]\nindex-url = " + url + "\n"})
	}
	write("xdg/pip/pip.conf", "https://system/")
	index("https://system/")
	write(".pip/pip.conf", "https://former/")
	index("https://former/")
	write(".config/pip/pip.conf", "https://user/")
	index("https://user/")
	t.Setenv("VIRTUAL_ENV", at("venv"))
	write("venv/pip.conf", "https://site/")
	index("https://site/")
	t.Setenv("PIP_CONFIG_FILE", at("own.conf"))
	index("https://site/")
	write("own.conf", "https://own/")
	index("https://own/")
	files.Write(t, home, map[string]string{"xdg/pip/pip.conf": "[install]\nindex_url: https://install/\n[download]\nindex-url = https://no/\n"})
	index("https://install/") // pip install looks at its own section last, whichever file has it
	t.Setenv("PIP_INDEX_URL", "https://variable/")
	index("https://variable/")
	t.Setenv("PIP_INDEX_URL", "")
	t.Setenv("PIP_CONFIG_FILE", os.DevNull)
	index("")
	t.Setenv("PIP_CONFIG_FILE", at("own.conf"))
	files.Write(t, home, map[string]string{"own.conf": "index-url = https://own/\n"})
	if _, err := readSettings(); err == nil || !strings.Contains(err.Error(), "own.conf: line 1 is neither a [section]") {
		t.Errorf("got %v", err)
	}
}

const config = `# mine
[global]
index-url = https://a:b%40c@h/simple # not a comment
; neither
extra_index_url =
    https://a/#x
    # but this one is

    https://b/
trusted-host: one
	two
[install]
no-index = True
`

func TestConfig(t *testing.T) {
	read := func(raw []byte) (map[string]string, error) { return parseConfig(raw) }
	got, err := read([]byte(config))
	want := map[string]string{
		"global.index-url": "https://a:b%40c@h/simple # not a comment", "global.extra-index-url": "\nhttps://a/#x\nhttps://b/",
		"global.trusted-host": "one\ntwo", "install.no-index": "True",
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
	userinputtest.Hold(t, userinputtest.Ways(config), read)
}

func FuzzConfig(f *testing.F) {
	f.Add([]byte(config))
	f.Add([]byte("[a]\n=\n"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := parseConfig(raw)
		for key := range got {
			if err != nil || !strings.Contains(key, ".") {
				t.Errorf("%q: key %q, %v", raw, key, err)
			}
		}
	})
}

func basic(h http.Header) (user, password string) {
	user, password, _ = (&http.Request{Header: h}).BasicAuth()
	return user, password
}

// Credentials go to the host that they are for, and to no other.
func TestCredentials(t *testing.T) {
	home := ownSettings(t)
	files.Write(t, home, map[string]string{
		".netrc":      "machine netrc.example login ada password n0\nmachine index.example login no password no\n",
		"bin/keyring": "#!/bin/sh\n[ \"$1 $2 $3\" = 'get tokens.example token' ] && echo k0\n",
	})
	if err := os.Chmod(filepath.Join(home, "bin", "keyring"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Join(home, "bin")+":/usr/bin:/bin")
	s := settings{
		"index-url": "https://ada:p%400@index.example/simple", "extra-index-url": "https://token@tokens.example/x/\nhttps://alone@alone.example",
		"trusted-host": "index.example other:8443", "proxy": "proxy.example:3128", "cert": "/ca.pem",
	}
	a := newAccess(s)
	a.addScope(s.scope())
	for address, want := range map[string]string{
		"https://index.example/simple/flask/": "ada p@0", "https://INDEX.example/files/flask.whl": "ada p@0",
		"http://index.example/":       "no no", // in the clear it is another place, and .netrc knows no schemes
		"https://index.example:8443/": "no no", "https://files.example/flask.whl": " ",
		"https://netrc.example/": "ada n0", "https://bob:b0@netrc.example/": "bob b0",
		"https://tokens.example/y": "token k0", "https://alone.example/": "alone ", "file:///x": " ",
	} {
		got := a.source(t.Context(), address)
		user, password := basic(got.Header)
		if user+" "+password != want {
			t.Errorf("%s gets %s %s, want %s", address, user, password, want)
		}
		if strings.Contains(got.URL, "@") {
			t.Errorf("%s has a password", got.URL)
		}
		if got.Via.Proxy != "http://proxy.example:3128" || got.Via.CAFile != "/ca.pem" || got.Via.Insecure != strings.Contains(strings.ToLower(address), "index.example") {
			t.Errorf("%s: %+v", address, got.Via)
		}
	}
}
