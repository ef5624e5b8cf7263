package newfarm

import (
	"strings"
	"testing"

	"gavel/coordinator"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/files"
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

func TestFounderChoosesTheWorkerTimeout(t *testing.T) {
	for given, want := range map[string]int64{"2s": 2_000, "1m30s": 90_000, "10m": 600_000, "0": 0, "-5s": 0, "1999ms": 0, "11m": 0, "30": 0, "soon": 0} {
		m := Machine{Dir: farmdir.Dir(t.TempDir()), Name: "first", Listen: "127.0.0.1:0", WorkerTimeout: given}
		_, err := m.Found(t.Context(), true)
		if want == 0 {
			if err == nil || !strings.Contains(err.Error(), "want a time from 2s to 10m") || there(m.Dir.Keys()) {
				t.Errorf("%s: %v, want a refusal that leaves no keys", given, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if g, err := coordinator.LoadGenesis(m.Dir.Genesis()); err != nil || g.Params.LeaseMillis != want {
			t.Errorf("%s: %+v, %v; want a lease of %d ms", given, g, err, want)
		}
	}
}

// The timeout is in the genesis, so gavel up must not seem to change it.
func TestWorkerTimeoutStays(t *testing.T) {
	for given, same := range map[string]bool{"1m": true, "60s": true, "5s": false, "soon": false} {
		s := Settings{Coordinators: 1, Workers: 3, Sandbox: "native", Listen: "127.0.0.1:0", WorkerTimeout: "1m"}
		err := s.Resume("farm", &Settings{WorkerTimeout: given}, func(flag string) bool { return flag == "worker-timeout" })
		if (err == nil) != same || s.params().LeaseMillis != 60_000 {
			t.Errorf("%s after 1m: %v, and a lease of %d ms", given, err, s.params().LeaseMillis)
		}
	}
}

// A load balancer on the coordinator's machine let everybody build, because gavel cluster init --private set local_key.
func TestAReachableCoordinatorServesNobodyWithoutAKey(t *testing.T) {
	for _, c := range []struct {
		advertise string
		keyless   *bool
		serves    bool
	}{{"", nil, true}, {"", new(false), false}, {"farm.example", nil, false}, {"farm.example", new(true), true}} {
		m := Machine{Dir: farmdir.Dir(t.TempDir()), Name: "first", Listen: "127.0.0.1:0", Advertise: c.advertise, Keyless: c.keyless, Direct: true}
		if _, err := m.Found(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		got, err := coordinator.LoadConfig(m.ConfigFile())
		if err != nil || (got.LocalKey != "") != c.serves || got.Keyless != (c.serves && got.Reachable()) || !got.LocalDirect {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
	m := Machine{Dir: farmdir.Dir(t.TempDir()), Name: "first", Listen: "127.0.0.1:0", Keyless: new(true)}
	if _, err := m.Found(t.Context(), false); err == nil || !strings.Contains(err.Error(), "needs --private") {
		t.Errorf("--keyless in a farm with prices: %v", err)
	}
}

// git add . in a project with a real farm's directory committed the farm's keys.
func TestGitIgnoresARealFarmsDirectory(t *testing.T) {
	project := t.TempDir()
	files.GitIn(t, project, "init", "-q")
	m := Machine{Dir: farmdir.Dir(project + "/farm"), Name: "first", Listen: "127.0.0.1:0"}
	if _, err := m.Found(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if got := files.GitIn(t, project, "status", "--porcelain"); got != "" || !farmdir.IsFarm(string(m.Dir)) {
		t.Errorf("git offers %q, or an upload does not recognise the directory", got)
	}
}
