package newfarm

import (
	"net"
	"strings"
	"testing"

	"gavel/worker"
)

// Each node of a farm is watched at an address of its own, which may change with each start.
func TestMetricsAddresses(t *testing.T) {
	s, want := settings(), settings()
	want.MetricsListen = "127.0.0.1:9300"
	if err := s.Resume("d", want, func(flag string) bool { return flag == "metrics-listen" }); err != nil {
		t.Fatal(err)
	}
	if err := s.ChoosePorts(); err != nil {
		t.Fatal(err)
	}
	if first, last := s.metricsOf(0), WorkerConfig("/d", s, 8).MetricsListen; first != "127.0.0.1:9300" || last != "127.0.0.1:9310" {
		t.Errorf("coordinator-1 has %s, worker-8 has %s", first, last)
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	busy := &Settings{Workers: 1, MetricsListen: taken.Addr().String()}
	if err := busy.CheckPorts(0); err == nil || !strings.Contains(err.Error(), "--metrics-listen") {
		t.Errorf("a port that is taken: %v", err)
	}
	for address, says := range map[string]string{"127.0.0.1:0": "consecutive ports", "127.0.0.1:65530": "consecutive ports", "0.0.0.0:9300": "metrics_remote", "9300": "HOST:PORT"} {
		s := &Settings{Coordinators: 3, Workers: 8, Sandbox: worker.SandboxNative, Listen: "127.0.0.1:7300", MetricsListen: address}
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", address, err)
		}
	}
}
