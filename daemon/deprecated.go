package daemon

import (
	"gavel/daemon/metrics"
	"gavel/internal/watch"
)

// Serve answers /metrics, /healthz, /readyz and /debug/pprof/ until the returned function is called.
//
// Deprecated: a node serves these by itself if its configuration has metrics_listen.
func (w Watch) Serve(r *metrics.Registry, alive, ready func() error) (stop func() error, err error) {
	if err := w.Validate(); err != nil {
		return nil, err
	}
	return watch.Serve(w.Listen, r, alive, ready)
}
