package farmdir

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api"
	"gavel/raftfsm/build"
)

type metStranger struct{ error }

func (metStranger) MetStranger() {}

func TestTheNextConnectionKnowsTheNewestMembers(t *testing.T) {
	d := Dir(filepath.Join(t.TempDir(), "kept"))
	connect := func() *api.Options {
		o := &api.Options{Endpoints: []string{"given:1"}}
		d.Follow(o, func(err error) { t.Error(err) })
		return o
	}
	var chain build.Rosters
	for _, address := range []string{"old:1", "new:1"} {
		chain = append(chain, build.Roster{Members: make([]build.Coordinator, 1), Addresses: []build.Addresses{{API: address}}})
	}
	slow := connect()
	connect().Remember(chain)
	slow.Remember(chain[:1])
	if got := connect().Addresses(); !slices.Equal(got, []string{"given:1", "new:1"}) {
		t.Errorf("it tries %v", got)
	}
	if err := d.Advise(api.ErrStranger); !errors.Is(err, api.ErrStranger) || !strings.Contains(err.Error(), d.Rosters()) {
		t.Errorf("a farm that has lost the changes: %v", err)
	}
	for err, want := range map[error]bool{metStranger{api.ErrNoCluster}: true, errors.New(api.ErrStranger.Error()): false} {
		if got := d.Advise(err); strings.Contains(got.Error(), d.Rosters()) != want {
			t.Errorf("the advice for a %T: %v", err, got)
		}
	}
	if err := os.Truncate(d.Rosters(), 9); err != nil {
		t.Fatal(err)
	}
	if got := connect().Rosters; got != nil {
		t.Errorf("a damaged file gives %v", got)
	}
}
