package worker

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gavel/internal/node/daemon"
	"gavel/internal/node/monitoring"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// metrics holds a worker's Prometheus metrics. The zero value counts nothing.
type metrics struct {
	registry *monitoring.Registry
	built    *prometheus.CounterVec
	setup    prometheus.Observer
}

// startBounds are the histogram bounds for sandbox starts, in seconds. The native
// sandbox starts in milliseconds, and a container may take seconds.
var startBounds = []float64{0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10}

func newMetrics(c *Config) (m metrics) {
	if c.MetricsListen == "" {
		return m
	}
	r := new(monitoring.Registry)
	r.Process()
	r.Version(c.Host.Version)
	r.Free("gavel_worker_disk_free_bytes", "Free space on the disk of the worker's directory.", c.Dir)
	r.Inodes("gavel_worker_disk", "the disk of the worker's directory", c.Dir)
	r.Gauge("gavel_worker_slots", "Builds that the worker runs at once.", nil, func(set monitoring.Set) { set(float64(c.Slots)) })
	m = metrics{
		registry: r,
		built:    r.Counter("gavel_worker_builds_total", "Assignments that the worker has finished, by how the command ended.", "outcome"),
		setup:    r.Histogram("gavel_worker_sandbox_start_seconds", "Time from the start of a sandbox to that of its command.", startBounds).WithLabelValues(),
	}
	for _, outcome := range []string{
		endDone, endFailed, endGivenUp, build.StatusSignaled.String(), build.StatusTimeout.String(), build.StatusOOM.String(), build.StatusMissingOutput.String(),
	} {
		m.built.WithLabelValues(outcome) // start at 0, so that the first build shows as an increase
	}
	return m
}

// These outcome labels are used in addition to the names of build.Status.
const (
	endDone    = "done"
	endFailed  = "failed" // the exit status was not 0
	endGivenUp = "given-up"
)

// watch adds the metrics that are read from the worker's parts.
func (m metrics) watch(w *worker, inputs func() int64) {
	r := m.registry
	if r == nil {
		return
	}
	r.Gauge("gavel_worker_busy_slots", "Slots in which a build runs.", nil, func(set monitoring.Set) { set(float64(w.executor.slots.busy.Load())) })
	r.Gauge("gavel_worker_connected", "1 while the farm tells the worker what to do, otherwise 0.", nil, func(set monitoring.Set) {
		if w.connected.Load() {
			set(1)
		} else {
			set(0)
		}
	})
	r.Gauge("gavel_worker_sick", "1 for the part whose failure keeps the worker from taking work, otherwise 0.", []string{"part"}, func(set monitoring.Set) {
		failed := w.health().sickness
		for part := build.SickDisk; part <= build.SickSandbox; part++ {
			if part == failed {
				set(1, part.String())
			} else {
				set(0, part.String())
			}
		}
	})
	r.Gauge("gavel_worker_cache_bytes", "Size of what the worker keeps: inputs of builds, and outputs that may still be asked for.", []string{"kind"}, func(set monitoring.Set) {
		set(float64(inputs()), "inputs")
		set(float64(w.kept.used.Load()), "outputs")
	})
}

// ended counts a finished assignment.
func (m metrics) ended(r *attemptRecord) {
	outcome := r.Opening.Summary.Status.String()
	if r.Opening.Summary.Status == build.StatusExited {
		outcome = endDone
		if r.Opening.Summary.ExitCode != 0 {
			outcome = endFailed
		}
	}
	m.count(outcome)
}

// gaveUp counts an assignment that the worker could not fulfil.
func (m metrics) gaveUp() { m.count(endGivenUp) }

func (m metrics) count(outcome string) {
	if m.registry != nil {
		m.built.WithLabelValues(outcome).Inc()
	}
}

// timedRunner is a runner that records how long each sandbox takes to start.
type timedRunner struct {
	sandbox.Runner
	metrics metrics
}

// Run implements sandbox.Runner.
func (t timedRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	res, err := t.Runner.Run(ctx, s)
	if err == nil && t.metrics.registry != nil {
		t.metrics.setup.Observe(time.Duration(res.SetupNanos).Seconds())
	}
	return res, err
}

// serve serves the metrics and health checks until the returned function is called.
func (m metrics) serve(c *Config, p *daemon.Progress) (stop func() error, err error) {
	if c.MetricsListen == "" {
		return func() error { return nil }, nil
	}
	return monitoring.Serve(c.MetricsListen, m.registry, func() error { return nil }, p.Ready)
}
