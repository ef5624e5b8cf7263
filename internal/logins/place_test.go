package logins

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/farmdir"
)

// The flag counts more than the environment, that more than ./farm, and that more than the login.
func TestWhichFarmIsMeant(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv(farmdir.FarmVariable, "")
	expect := func(flag, want, key string) {
		t.Helper()
		if p, err := Locate(flag); err != nil || p.String() != want || p.Key != key {
			t.Errorf("%+v, %v; want %s", p, err, want)
		}
	}
	if _, err := Locate(""); err == nil || !strings.Contains(err.Error(), "no farm is named") {
		t.Error(err)
	}
	l := Login{Farm: []string{"logged.example:7300", "second.example:7300"}, Cluster: strings.Repeat("07", 32), Key: "remembered"}
	path, err := l.Write()
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	expect("", "logged.example:7300,second.example:7300", "remembered")
	if err := os.Mkdir("farm", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join("farm", "farm.json"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	expect("", "farm", "")
	t.Setenv(farmdir.FarmVariable, "env.example:1, [::1]:2")
	expect("", "env.example:1,[::1]:2", "")
	expect("flag.example:1", "flag.example:1", "")
	expect("second.example:7300", "second.example:7300", "remembered") // the farm of the login, by one of its addresses
	expect("dir", "dir", "")
	if there, err := Forget(); !there || err != nil {
		t.Error(there, err)
	}
	if there, err := Forget(); there || err != nil {
		t.Error(there, err)
	}
}

// Where the farm is named, a login that nobody can read stops no command. Another user's home
// directory is such a case.
func TestAFarmThatIsNamedNeedsNoLogin(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", os.DevNull)
	t.Setenv(farmdir.FarmVariable, "env.example:1")
	if p, err := Locate(""); err != nil || p.String() != "env.example:1" || p.LoginErr == nil {
		t.Errorf("%+v, %v", p, err)
	}
	t.Setenv(farmdir.FarmVariable, "")
	if _, err := Locate(""); err == nil || !strings.Contains(err.Error(), os.DevNull) {
		t.Errorf("without a name: %v", err)
	}
}

func TestAddressOrDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("old:7300", 0o755); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string][]string{
		"a.example:7300": {"a.example:7300"}, "10.0.0.1:1,b:2": {"10.0.0.1:1", "b:2"},
		"old:7300": {"old:7300"}, "./old:7300": nil, "farm": nil, "a.example": nil, "./a:7300": nil, "a:http": nil, ":7300": nil, "a:1,farm": nil,
	} {
		if got := farmdir.Addresses(text); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
