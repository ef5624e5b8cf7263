package worker

import (
	"context"
	"errors"
	"strings"
	"testing"

	"gavel/internal/testkit/promtext"
	"gavel/sandbox"
)

// A worker counts its assignments by how they ended, its starts of sandboxes, and its slots.
func TestMetrics(t *testing.T) {
	b := newBench(t, func(c *Config) { c.MetricsListen, c.Slots = "127.0.0.1:9300", 3 })
	b.w.metrics.watch(b.w, func() int64 { return 7 })
	read := func() map[string]float64 {
		t.Helper()
		var text strings.Builder
		if _, err := b.w.metrics.registry.WriteTo(&text); err != nil {
			t.Fatal(err)
		}
		values, err := promtext.Read(text.String())
		if err != nil {
			t.Fatalf("%v\n%s", err, &text)
		}
		return values
	}
	busy := -1.0
	b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
		busy = read()["gavel_worker_busy_slots"]
		return writeOutputs(s, "bytes")
	}
	b.serve("first", true)
	b.runner.run = func(context.Context, sandbox.Spec) (sandbox.Result, error) {
		return sandbox.Result{Status: sandbox.Exited, ExitCode: 2}, nil
	}
	b.serve("second", false)
	b.runner.run = func(context.Context, sandbox.Spec) (sandbox.Result, error) {
		return sandbox.Result{}, errors.Join(errUnfit, errors.New("no room"))
	}
	if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("third", false))); err != nil {
		t.Fatal(err)
	}
	values := read()
	for name, want := range map[string]float64{
		`gavel_worker_builds_total{outcome="done"}`: 1, `gavel_worker_builds_total{outcome="failed"}`: 1, `gavel_worker_builds_total{outcome="given-up"}`: 1,
		"gavel_worker_sandbox_start_seconds_count": 2, "gavel_worker_slots": 3, "gavel_worker_busy_slots": 0, "gavel_worker_connected": 0, `gavel_worker_sick{part="engine"}`: 0,
		`gavel_worker_cache_bytes{kind="inputs"}`: 7,
	} {
		if got, there := values[name]; !there || got != want {
			t.Errorf("%s is %v (%t), want %v", name, got, there, want)
		}
	}
	if busy != 1 {
		t.Errorf("%v slots were busy during a build", busy)
	}
	if values[`gavel_worker_cache_bytes{kind="outputs"}`] == 0 {
		t.Error("the kept outputs have no bytes")
	}
}
