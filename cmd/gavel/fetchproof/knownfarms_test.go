//go:build linux

package fetchproof

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"gavel/api"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/testkit/farmfiles"
	"gavel/verify/dossier"
)

// A stranger can send a directory ./farm that has the addresses of the stranger's own farm.
func TestAFarmThatLiesHereCountsOnlyOnLoopback(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("farm", 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flag, variable string
		endpoints      []string
		want           bool
	}{
		{"", "", []string{"127.0.0.1:1"}, true},
		{"", "", []string{"farm.invalid:1"}, false},
		{"", "", []string{"127.0.0.1:1", "farm.invalid:1"}, false},
		{"farm", "", []string{"farm.invalid:1"}, true},
		{"", "farm", []string{"farm.invalid:1"}, true},
	} {
		t.Setenv(farmdir.FarmVariable, c.variable)
		if err := farmdir.WriteJSON(farmdir.Dir("farm").File(), &farmdir.File{Endpoints: c.endpoints}); err != nil {
			t.Fatal(err)
		}
		at, err := logins.Locate(c.flag)
		if err != nil || at.Chosen() != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// Reports print 12 digits of a farm's id. They are too few to name a farm that the user has not named otherwise.
func TestAShortClusterChoosesAmongNamedFarms(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv(logins.KeyVariable, "")
	var o api.Options
	if err := farmfiles.New(t, "farm").Trust(&o); err != nil {
		t.Fatal(err)
	}
	id := hex.EncodeToString(o.Cluster[:])
	short, alike := id[:12], id[:12]+strings.Repeat("0", 52)
	for _, c := range []struct{ text, flag, farmVariable, clusterVariable, want, refusal string }{
		{text: short, flag: "farm", want: id},
		{text: strings.ToUpper(short), farmVariable: "farm", clusterVariable: id, want: id},
		{text: short, clusterVariable: id, want: id},
		{text: alike, flag: "farm", want: alike},
		{text: short, refusal: "gavel cluster status"}, // ./farm may have come with the file
		{text: short, flag: "127.0.0.1:1", refusal: "gavel cluster status"},
		{text: id[1:13], flag: "farm", refusal: "gavel cluster status"},
		{text: short, flag: "farm", clusterVariable: alike, refusal: "2 farms match"},
	} {
		t.Setenv(farmdir.FarmVariable, c.farmVariable)
		t.Setenv(dossier.ClusterVariable, c.clusterVariable)
		got, err := WholeCluster(c.text, c.flag)
		if got != c.want || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
