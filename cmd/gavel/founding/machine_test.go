package founding

import (
	"testing"

	"gavel/api/client/farmdir"
	"gavel/coordinator"
)

// With a lease of 5 s, the build of a machine that was lost just after a heartbeat ran elsewhere only
// after more than 5 s.
func TestALostMachinesBuildMovesWithinFiveSeconds(t *testing.T) {
	m := Machine{Dir: farmdir.Dir(t.TempDir()), Name: "first", Listen: "127.0.0.1:0"}
	if _, err := m.Found(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	g, err := coordinator.LoadGenesis(m.Dir.Genesis())
	if err != nil {
		t.Fatal(err)
	}
	const toStartMillis = 300
	if p := g.Params; p.LeaseMillis+p.TickMillis+toStartMillis > 5000 {
		t.Errorf("the lease lasts %d ms, and a tick %d ms", p.LeaseMillis, p.TickMillis)
	}
}
