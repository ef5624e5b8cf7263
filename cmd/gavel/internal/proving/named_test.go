package proving

import (
	"os"
	"testing"

	"gavel/api/client/access"
	"gavel/api/client/farmdir"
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
		at, err := access.Locate(c.flag)
		if err != nil || isReaders(c.flag, at) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
