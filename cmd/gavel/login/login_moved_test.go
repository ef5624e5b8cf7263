package login

import (
	"fmt"
	"strings"
	"testing"

	"gavel/internal/logins"
)

func TestALoginWithoutAKeyKeepsTheSavedOneOnlyForItsFarm(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
	farm := [32]byte{1}
	if _, err := (&logins.Login{Farm: []string{"old.example:7300"}, Cluster: fmt.Sprintf("%x", farm), Key: "saved"}).Write(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct {
		typed, key    string
		named, proves [32]byte
	}{
		{key: "saved", proves: farm},
		{typed: "another\n", key: "another"},
		{named: [32]byte{2}, proves: [32]byte{2}},
	} {
		c := Command()
		c.SetIn(strings.NewReader(want.typed))
		at := &logins.Place{Cluster: want.named}
		if key, err := askKey(c, at, ""); key != want.key || at.Cluster != want.proves || (err != nil) != (key == "") {
			t.Errorf("%+v: got the key %q for farm %x, %v", want, key, at.Cluster[:1], err)
		}
	}
}
