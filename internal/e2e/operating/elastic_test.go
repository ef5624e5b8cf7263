package operating

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// A build waits in an empty pool, workers come for it and are stopped while it runs, their records expire, and its
// evidence still verifies.
func TestFromZeroToZero(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3, time.Second)
	before := len(f.Conserved().Accounts)
	s := f.Submit("sleep 1; echo right > out")
	id := s.ID()
	if said := strings.Join(strings.Fields(f.Cli(0, "status", id)), " "); !strings.Contains(said, "waits for workers of pool default to come, for at most") {
		t.Errorf("gavel status says: %s", said)
	}
	if said := f.Cli(0, "builds"); !strings.Contains(said, "waits for workers of pool default to come") {
		t.Errorf("gavel builds says: %s", said)
	}
	var pools []struct {
		Wanted int `json:"slots_wanted"`
	}
	f.Ask(&pools, "pool", "list")
	if pools[0].Wanted != 3 || f.figure("/metrics", `gavel_slots_wanted{pool="default"}`) != 3 {
		t.Errorf("%d slots are wanted, want 3 here and in the metric", pools[0].Wanted)
	}
	var workers []workerProcess
	for i := range 3 {
		workers = append(workers, f.worker(t.TempDir(), fmt.Sprint("pod-", i)))
	}
	for _, w := range workers {
		w.arrives(t)
	}
	f.Until(id, func(r *client.Report) bool { return r.Winner != "" })
	for _, w := range workers {
		_ = w.Process.Signal(syscall.SIGTERM) // Wait tells what came of it
	}
	for _, w := range workers {
		if err := w.Wait(); err != nil {
			t.Errorf("a worker ended with %v: %s", err, w.said)
		}
	}
	winner := s.Report(client.ExitDone).Winner
	farmtest.Eventually(t, func() bool { return len(f.workers()) == 0 }, "the records do not expire")
	if after := len(f.Conserved().Accounts); after != before {
		t.Errorf("the farm began with %d accounts, and has %d", before, after)
	}
	var old client.Report
	f.Ask(&old, "status", id)
	if old.Winner != winner {
		t.Errorf("the builder %s is now called %s", winner, old.Winner)
	}
	dir := t.TempDir()
	f.Ask(&old, "download", id, "-o", dir)
	if len(old.Attestations) != 3 {
		t.Errorf("the build has the statements %v, want 3", old.Attestations)
	}
	if code, out, said := farmtest.Call(t.Context(), "verify", old.Summary, filepath.Join(dir, "out"), "--farm", f.Dir); code != client.ExitDone {
		t.Errorf("gavel verify ends with %d: %s%s", code, out, said)
	}
	f.Audits()
}

func TestAForgottenWorkerReturnsAlthoughItStartsBeforeTheFarm(t *testing.T) {
	t.Parallel()
	f, dir := newFleet(t, 1, time.Second), t.TempDir()
	w := f.worker(dir, "pod")
	w.arrives(t)
	w.stop(t)
	farmtest.Eventually(t, func() bool { return len(f.workers()) == 0 }, "the record does not expire")
	f.coordinator.stop(t)

	w = f.worker(dir, "pod")
	farmtest.Eventually(t, func() bool { return strings.Contains(w.said.String(), "pod: no coordinator answers") }, "the worker does not start: %s", w.said)
	f.startCoordinator()
	w.arrives(t)
	w.stop(t)
}

func TestTwinsAndTheAdmin(t *testing.T) {
	t.Parallel()
	f, dir, clone := newFleet(t, 1, time.Second), t.TempDir(), t.TempDir()
	older := f.worker(dir, "pod")
	older.arrives(t)
	for _, name := range []string{"key", "worker.json"} {
		raw, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(clone, name), raw, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	newer := f.worker(clone, "pod")
	if err := older.Wait(); err == nil || !strings.Contains(older.said.String(), "another process has started with this worker's key") {
		t.Errorf("the older process ended with %v: %s", err, older.said)
	}
	f.Cli(0, "worker", "drain", "pod")
	if w := f.workers()["pod"]; !w.DrainedByAdmin {
		t.Errorf("after the admin's drain the worker is %+v", w)
	}
	if code, _, said := farmtest.Call(t.Context(), "worker", "drain", "pod", "--undo", "--farm", clone); code == 0 || !strings.Contains(said, "the admin has drained") {
		t.Errorf("the worker's own undo ends with %d: %s", code, said)
	}
	f.Cli(0, "worker", "drain", "pod", "--undo")
	f.Cli(0, "worker", "remove", "pod")
	if err := newer.Wait(); err == nil || !strings.Contains(newer.said.String(), "it was removed by the admin") {
		t.Errorf("the removed worker ended with %v: %s", err, newer.said)
	}
	line, err := os.ReadFile(f.invitation)
	if err != nil {
		t.Fatal(err)
	}
	join := append(strings.Fields(string(line))[1:], "--name", "pod", "--dir")
	if code, _, said := farmtest.Call(t.Context(), append(join, t.TempDir())...); code != 0 {
		t.Errorf("name and place of a removed worker are not free: %s", said)
	}
	f.Cli(0, "cluster", "invite", "--revoke", string(line))
	if code, _, said := farmtest.Call(t.Context(), append(join, t.TempDir())...); code == 0 || !strings.Contains(said, "was revoked") {
		t.Errorf("a revoked invitation ends with %d: %s", code, said)
	}
}
