package client

import (
	"encoding/json"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

func TestStatesOfSickWorkers(t *testing.T) {
	host := []string{"host"}
	for _, c := range []struct {
		worker      *gavelv1.Worker
		state, part string
	}{
		{&gavelv1.Worker{Platforms: host}, WorkerIdle, ""},
		{&gavelv1.Worker{Platforms: host, Draining: true, Sick: "disk"}, WorkerSick, "disk"},
		{&gavelv1.Worker{Draining: true, Sick: "engine"}, WorkerSick, "engine"},
		{&gavelv1.Worker{}, WorkerSick, "unknown"}, // as a coordinator of an earlier release lists it
		{&gavelv1.Worker{Draining: true, Absent: true, Sick: "disk"}, WorkerAbsent, ""},
		{&gavelv1.Worker{Draining: true}, WorkerRemoved, ""},
	} {
		if state, part := workerState(c.worker), failedPart(c.worker); state != c.state || part != c.part {
			t.Errorf("%v is %s with the failed part %q, want %s and %q", c.worker, state, part, c.state, c.part)
		}
	}
}

// The zero Farm has no connection, so the test also shows that no empty offer is sent.
func TestUndoingTheDrainOfASickWorkerIsNoError(t *testing.T) {
	if err := new(Farm).Drain(t.Context(), &Worker{Name: "sam", State: WorkerSick, Sick: "unknown"}, false); err != nil {
		t.Error(err)
	}
}

// gavel worker list --json had no sizes, although the farm sent them.
func TestAListedWorkerHasItsSize(t *testing.T) {
	raw, err := json.Marshal(workerOf(&gavelv1.Worker{CpuMillis: 2000, MemoryBytes: 8192, UsedCpuMillis: 1500, UsedMemoryBytes: 2048}))
	if err != nil || !strings.Contains(string(raw), `"cpu_millis":2000,"memory_bytes":8192,"used_cpu_millis":1500,"used_memory_bytes":2048`) {
		t.Errorf("%s, %v", raw, err)
	}
}
