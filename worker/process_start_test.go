package worker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/dataformat"
	"gavel/internal/protocol/trialfarm"
)

// The admin of any farm can make a pool with the weak sandbox's class, but its coordinators serve strangers.
func TestTheWeakSandboxServesNoFarmThatWasNotFoundedForIt(t *testing.T) {
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{{Name: "later", Class: trialfarm.Class}, {Name: "open"}}}
	for _, pool := range info.Pools {
		for kind, serves := range map[string]bool{trialfarm.Sandbox: false, SandboxNative: true} {
			if err := checkPool(info, &Config{Sandbox: kind, Pool: pool.Name, Endpoints: []string{"127.0.0.1:7300"}}); (err == nil) != serves {
				t.Errorf("%s in pool %s: %v", kind, pool.Name, err)
			}
		}
	}
}

// Run must refuse a configuration that asks for dishonest behaviour.
func TestRunRefusesWhatItDoesNotObey(t *testing.T) {
	c := newBench(t, nil).config
	c.Endpoints, c.Misbehave = []string{"127.0.0.1:1"}, "lazy"
	if err := Run(t.Context(), c, Surroundings{}); err == nil || !strings.Contains(err.Error(), `"misbehave" is set`) {
		t.Errorf("got %v", err)
	}
}

// Run refuses a directory of a newer data format before it makes anything there.
func TestRunRefusesANewerDataFormat(t *testing.T) {
	c := newBench(t, nil).config
	c.Endpoints, c.Dir = []string{"127.0.0.1:1"}, t.TempDir()
	if err := os.WriteFile(filepath.Join(c.Dir, dataformat.Name), fmt.Appendln(nil, dataformat.Current+1), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := Run(t.Context(), c, Surroundings{}); !errors.Is(err, dataformat.ErrRefused) {
		t.Errorf("got %v", err)
	}
	if entries, err := os.ReadDir(c.Dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory has %v (%v)", entries, err)
	}
}
