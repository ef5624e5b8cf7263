package worker

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/trial"
)

// The admin of any farm can make a pool with the weak sandbox's class, but its coordinators serve strangers.
func TestTheWeakSandboxServesNoFarmThatWasNotFoundedForIt(t *testing.T) {
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{{Name: "later", Class: trial.Class}, {Name: "open"}}}
	for _, pool := range info.Pools {
		for kind, serves := range map[string]bool{trial.Sandbox: false, SandboxNative: true} {
			if err := checkPool(info, &Config{Sandbox: kind, Pool: pool.Name, Endpoints: []string{"127.0.0.1:7300"}}); (err == nil) != serves {
				t.Errorf("%s in pool %s: %v", kind, pool.Name, err)
			}
		}
	}
}
