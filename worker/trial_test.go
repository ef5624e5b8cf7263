package worker

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/trial"
)

func TestTheWeakSandboxServesOnlyItsOwnFarm(t *testing.T) {
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{{Name: "own", Class: trial.Class}, {Name: "open"}}}
	for _, c := range []struct {
		sandbox, pool, endpoint string
		serves                  bool
	}{
		{trial.Sandbox, "own", "127.0.0.1:7300", true},
		{trial.Sandbox, "open", "127.0.0.1:7300", false},
		{trial.Sandbox, "own", "farm.example:7300", false},
		{SandboxNative, "open", "farm.example:7300", true},
	} {
		if err := checkPool(info, &Config{Sandbox: c.sandbox, Pool: c.pool, Endpoints: []string{c.endpoint}}); (err == nil) != c.serves {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
