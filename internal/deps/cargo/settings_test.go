package cargo

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// Each case has files below a directory, in which the user's home is home, and the project work/app.
func TestSettings(t *testing.T) {
	const home, above, project = "home/.cargo/config.toml", "work/.cargo/config.toml", "work/app/.cargo/config.toml"
	proxy := func(s string) string { return "[http]\nproxy = '" + s + "'\n" }
	for name, c := range map[string]struct {
		files map[string]string
		env   string
		get   func(*settings) string
		want  string
	}{
		"what is nearer counts more":   {map[string]string{home: proxy("a"), above: proxy("b"), project: proxy("c")}, "", func(s *settings) string { return s.HTTP.Proxy }, "c"},
		"directories above count":      {map[string]string{home: proxy("a"), above: proxy("b")}, "", func(s *settings) string { return s.HTTP.Proxy }, "b"},
		"home counts least":            {map[string]string{home: proxy("a")}, "", func(s *settings) string { return s.HTTP.Proxy }, "a"},
		"variables count most":         {map[string]string{project: proxy("c")}, "CARGO_HTTP_PROXY=d", func(s *settings) string { return s.HTTP.Proxy }, "d"},
		"CARGO_HOME":                   {map[string]string{home: proxy("a"), "other/config.toml": proxy("e")}, "CARGO_HOME=DIR/other", func(s *settings) string { return s.HTTP.Proxy }, "e"},
		"the old name counts":          {map[string]string{home: proxy("a"), "home/.cargo/config": proxy("old")}, "", func(s *settings) string { return s.HTTP.Proxy }, "old"},
		"by an editor on Windows":      {map[string]string{home: "\ufeff" + strings.ReplaceAll(proxy("a"), "\n", "\r\n")}, "", func(s *settings) string { return s.HTTP.Proxy }, "a"},
		"paths are beside .cargo":      {map[string]string{above: "[http]\ncainfo = 'ca.pem'"}, "", func(s *settings) string { return s.HTTP.CAInfo }, "DIR/work/ca.pem"},
		"a token of cargo login":       {map[string]string{home: "[registries.my-reg]\nindex = 'https://e.com/i'\ntoken = 'a'", "home/.cargo/credentials.toml": "[registries.my-reg]\ntoken = 'b'"}, "", theToken, "b"},
		"a token in a variable":        {map[string]string{home: "[registries.my-reg]\nindex = 'https://e.com/i'", "home/.cargo/credentials": "[registries.my-reg]\ntoken = 'b'"}, "CARGO_REGISTRIES_MY_REG_TOKEN=c", theToken, "c"},
		"a registry of variables only": {nil, "CARGO_REGISTRIES_MY_REG_INDEX=https://e.com/i CARGO_REGISTRIES_MY_REG_TOKEN=c", theToken, "c"},
		"a variable moves a registry":  {map[string]string{home: "[registries.my-reg]\nindex = 'https://old.com/i'\ntoken = 'a'"}, "CARGO_REGISTRIES_MY_REG_INDEX=https://e.com/i", theToken, "a"},
		"no token":                     {map[string]string{home: "[registries.my-reg]\nindex = 'https://e.com/i'"}, "", theToken, errNoToken.Error()},
		"the token of another":         {map[string]string{home: "[registries.my-reg]\nindex = 'https://other.com/i'\ntoken = 'a'"}, "", theToken, errNoToken.Error()},
		"a token that a command prints": {map[string]string{home: "[registries.my-reg]\nindex = 'https://e.com/i'\ncredential-provider = ['cargo:token-from-stdout', 'sh', '-c', 'echo $0 $CARGO_REGISTRY_NAME_OPT', '{index_url}']"},
			"", theToken, "https://e.com/i my-reg"},
		"a command that fails":          {map[string]string{home: "[registries.my-reg]\nindex = 'https://e.com/i'\n[registry]\nglobal-credential-providers = ['cargo:token-from-stdout cat /absent']"}, "", theToken, "the token command cat failed: exit status 1: cat: /absent: No such file or directory"},
		"a command of the project":      {map[string]string{project: "[registries.my-reg]\nindex = 'https://e.com/i'\ncredential-provider = 'cargo:token-from-stdout touch DIR/ran'"}, "", theToken, "the project's settings specify a command that prints the token, but gavel does not run commands from a project: move credential-provider to your own settings"},
		"a token in the desktop's keys": {map[string]string{home: "[registries.my-reg]\nindex = 'https://e.com/i'\ncredential-provider = 'cargo:libsecret'"}, "", theToken, "only cargo can get the token from the credential provider cargo:libsecret: run `cargo fetch --locked` in the project and submit again; gavel then uses cargo's cache"},
		"the last provider first":       {map[string]string{home: "[registries.my-reg]\nindex = 'https://e.com/i'\ntoken = 'a'\n[registry]\nglobal-credential-providers = ['cargo:token', 'cargo:token-from-stdout echo b']"}, "", theToken, "b"},
		"included files":                {map[string]string{home: "include = ['one.toml', { path = '../two.toml' }, { path = 'none.toml', optional = true }]\n[http]\ncainfo = 'a'", "home/.cargo/one.toml": proxy("one"), "home/two.toml": proxy("two") + "cainfo = 'b'"}, "", func(s *settings) string { return s.HTTP.Proxy + " " + s.HTTP.CAInfo }, "two DIR/home/a"},
	} {
		t.Run(name, func(t *testing.T) {
			user(t, nil)
			dir := write(t, c.files)
			for path, text := range c.files {
				if strings.Contains(text, "DIR") {
					write1(t, filepath.Join(dir, path), strings.ReplaceAll(text, "DIR", dir))
				}
			}
			t.Setenv("HOME", filepath.Join(dir, "home"))
			for v := range strings.FieldsSeq(strings.ReplaceAll(c.env, "DIR", dir)) {
				key, value, _ := strings.Cut(v, "=")
				t.Setenv(key, value)
			}
			at, err := homeDir()
			if err != nil {
				t.Fatal(err)
			}
			s, err := userSettings(filepath.Join(dir, "work/app"), filepath.Join(dir, "work/app"), at, false)
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.ReplaceAll(c.get(s), dir, "DIR"); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
			if ran, _ := filepath.Glob(filepath.Join(dir, "ran")); ran != nil {
				t.Error("a command of the project ran")
			}
		})
	}
}

// theToken returns what the registry at https://e.com/i gets, or the error.
func theToken(s *settings) string {
	at, err := registryAt("https://e.com/i")
	if err != nil {
		return err.Error()
	}
	token, err := s.token(context.Background(), at)
	if err != nil {
		return err.Error()
	}
	return token
}

func TestSettingsThatCannotBeUsed(t *testing.T) {
	for text, want := range map[string]string{
		"[http":                     "config.toml: line 1: ",
		"[http]\nproxy = 1":         "config.toml: line 2: http.proxy has the wrong type",
		"include = 'config.toml'":   "config.toml is part of an include cycle",
		"include = 3":               "include must be a list of paths",
		"include = ['absent.toml']": "absent.toml: no such file",
		"[source.crates-io]\nreplace-with = 'a'\n[source.a]\nregistry = 'https://a.com'\nreplace-with = 'crates-io'": "cargo's settings replace [source.crates-io] with itself",
		"[source.crates-io]\nreplace-with = 'a'\n[source.a]\nregistry = 'https://a.com'\ndirectory = 'd'":            "cargo's settings: [source.a]: the section sets both https://a.com and ",
		"[source.crates-io]\nreplace-with = 'a'\n[source.a]\nregistry = 'a.com'":                                     `cargo's settings: [source.a]: "a.com" is not a URL`,
		"[source.crates-io]\nreplace-with = 'a'":                                                                     "replace the crate's registry with the undefined source a: add [source.a]",
	} {
		user(t, map[string]string{".cargo/config.toml": text})
		dir := write(t, map[string]string{"Cargo.lock": "[[package]]\nname = 'x'\nversion = '1.0.0'\nsource = 'registry+https://github.com/rust-lang/crates.io-index'\nchecksum = '" + fmt.Sprintf("%064d", 0) + "'"})
		if err := fails(t, dir, "Cargo.lock"); !strings.Contains(err, want) {
			t.Errorf("%s\ngives %s\nwant %s", text, err, want)
		}
	}
}

// A release's copy of the project lies below /tmp, and /tmp/.cargo counted as the user's own settings.
func TestNoSettingsAboveATemporaryCopy(t *testing.T) {
	dir := t.TempDir()
	write1(t, filepath.Join(dir, ".cargo/config.toml"), "[registries.above]\nindex = 'sparse+https://above.example/'\n")
	root := filepath.Join(dir, "copy")
	for _, temporary := range []bool{false, true} {
		s, err := userSettings(root, root, filepath.Join(dir, "home"), temporary)
		if err != nil {
			t.Fatal(err)
		}
		if _, read := s.Registries["above"]; read == temporary {
			t.Errorf("temporary is %v, and the settings above were read: %v", temporary, read)
		}
	}
}
