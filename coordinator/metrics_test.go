package coordinator

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"gavel/api"
	"gavel/internal/node/daemon"
	"gavel/internal/testkit/ports"
	"gavel/internal/testkit/promtext"
)

// A running coordinator can be watched over HTTP: its metrics are well-formed and agree with
// what it does, and it says that it is ready.
func TestMetrics(t *testing.T) {
	c := newCluster(t, 1)
	address := ports.Apart(t, 1)[0]
	c.configs[0].MetricsListen = address
	c.start(0)
	c.ready(0)
	client, err := api.Dial(t.Context(), api.Options{Endpoints: c.endpoints(), Signer: commandKey{newKey(t, t.TempDir()+"/key")}, Cluster: c.genesis.Digest()})
	check(t, err)
	check(t, client.Close())
	get := func(path string) string {
		t.Helper()
		answer, err := http.Get("http://" + address + path)
		check(t, err)
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		check(t, err)
		if answer.StatusCode != http.StatusOK {
			t.Errorf("%s: status %d: %s", path, answer.StatusCode, text)
		}
		return string(text)
	}
	get("/healthz")
	get("/readyz")
	text := get("/metrics")
	values, err := promtext.Read(text)
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	for name, want := range map[string]float64{
		"gavel_raft_leader": 1, `gavel_builds{state="queued"}`: 0, `gavel_queued_builds{pool="house"}`: 0, `gavel_workers{pool="house",state="present"}`: 0,
		`gavel_workers{pool="house",state="sick"}`: 0, `gavel_sick_workers{pool="house",part="disk"}`: 0,
		`gavel_pool_can_build{pool="house",answer="no"}`: 1, `gavel_pool_can_build{pool="house",answer="yes"}`: 0,
	} {
		if got, there := values[name]; !there || got != want {
			t.Errorf("%s is %v (%t), want %v", name, got, there, want)
		}
	}
	for _, name := range []string{"gavel_raft_applied_index", "gavel_store_free_bytes", `gavel_grpc_calls_total{method="gavel.v1.Farm/Info",code="OK"}`, `gavel_grpc_call_seconds_sum{method="gavel.v1.Farm/Info"}`} {
		if values[name] <= 0 {
			t.Errorf("%s is %v", name, values[name])
		}
	}
}

// The program that runs a coordinator hears what it waits for, and who is missing.
func TestTellsWhatItWaitsFor(t *testing.T) {
	c := newCluster(t, 2)
	told := make(chan string, 100)
	c.configs[0].Host.Tell = func(condition daemon.Condition, sentence string) {
		if condition == daemon.Ready {
			sentence = "ready: " + sentence
		}
		told <- sentence
	}
	await := func(want string) {
		t.Helper()
		for {
			select {
			case sentence := <-told:
				if strings.Contains(sentence, want) {
					return
				}
			case <-time.After(30 * time.Second):
				t.Fatalf("it never says %q", want)
			}
		}
	}
	c.start(0)
	await("not started yet: coordinator-2")
	c.start(1)
	await("ready: it takes part")
	c.stops[1]()
	await("no coordinator leads")
}
