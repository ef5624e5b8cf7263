package login

import (
	"os"
	"strings"
	"testing"

	"gavel/internal/logins"
)

func TestOpeningAnAccountNeverReplacesAKey(t *testing.T) {
	home := t.TempDir()
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, home)
	}
	farm := [32]byte{1}
	keyOf := func(name string) (path, content string) {
		t.Helper()
		path, err := keyForAccount(t.Context(), farm, name, "")
		if err != nil {
			t.Fatal(err)
		}
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return path, string(raw)
	}
	path, first := keyOf("alice")
	if _, other := keyOf("bob"); other == first {
		t.Error("two accounts get one key")
	}
	line, err := logins.Export(t.Context(), path, farm)
	if err != nil {
		t.Fatal(err)
	}
	for _, saved := range []string{path, line} {
		if _, err := (&logins.Login{Farm: []string{"farm.example:7300"}, Cluster: strings.Repeat("01", 32), Key: saved}).Write(); err != nil {
			t.Fatal(err)
		}
		if _, again := keyOf("alice"); again != first {
			t.Error("the same line makes another key")
		}
		_, err := keyForAccount(t.Context(), farm, "carol", "")
		if err == nil || !strings.Contains(err.Error(), "never replaces a key") || strings.Contains(err.Error(), line) {
			t.Errorf("a login with another key gives %v", err)
		}
	}
}
