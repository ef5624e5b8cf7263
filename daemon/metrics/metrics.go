// Package metrics has the metrics of one process and writes them in the text format of Prometheus,
// version 0.0.4. It never keeps old values and sends nothing by itself.
//
// Deprecated: use github.com/prometheus/client_golang, which does the work here.
package metrics

import (
	"io"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gavel/internal/node/watch"
)

// Registry is a set of metrics. A nil Registry has none, and its counters count nothing.
type Registry struct{ all watch.Registry }

// Set reports one value of a metric. values are the label values, in the order in which the labels were declared.
type Set func(value float64, values ...string)

// Counter counts events by the values of its labels.
type Counter struct{ vec *prometheus.CounterVec }

// Durations counts events by how long they took.
type Durations struct{ vec *prometheus.HistogramVec }

// underlying returns the watch.Registry behind r. If r is nil, it returns a new registry that is never read.
func (r *Registry) underlying() *watch.Registry {
	if r == nil {
		return new(watch.Registry)
	}
	return &r.all
}

// Gauge adds a metric whose value can go up and down. read is called each time that the metrics are written.
func (r *Registry) Gauge(name, help string, labels []string, read func(Set)) {
	r.underlying().Gauge(name, help, labels, func(set watch.Set) { read(Set(set)) })
}

// Total adds a counter whose value the caller maintains. read is called each time that the metrics are written.
func (r *Registry) Total(name, help string, labels []string, read func(Set)) {
	r.underlying().Total(name, help, labels, func(set watch.Set) { read(Set(set)) })
}

// Process adds metrics about this process.
func (r *Registry) Process() { r.underlying().Process() }

// Free adds a gauge of the free bytes on the file system that contains dir.
func (r *Registry) Free(name, help, dir string) { r.underlying().Free(name, help, dir) }

// WriteTo writes all metrics as they are now, sorted by name.
func (r *Registry) WriteTo(w io.Writer) (int64, error) { return r.underlying().WriteTo(w) }

// Counter adds a metric that only grows. It has no value until the first event, unless it has no labels.
func (r *Registry) Counter(name, help string, labels ...string) *Counter {
	if r == nil {
		return nil
	}
	c := &Counter{r.all.Counter(name, help, labels...)}
	if len(labels) == 0 {
		c.Add(0)
	}
	return c
}

// Add counts n events at once.
func (c *Counter) Add(n float64, values ...string) {
	if c != nil && c.vec != nil {
		c.vec.WithLabelValues(watch.Valid(values)...).Add(n)
	}
}

// Durations adds a histogram in seconds. bounds ascend.
func (r *Registry) Durations(name, help string, bounds []float64, labels ...string) *Durations {
	if r == nil {
		return nil
	}
	if len(bounds) == 0 {
		bounds = []float64{math.Inf(1)} // otherwise the library chooses some
	}
	return &Durations{r.all.Histogram(name, help, bounds, labels...)}
}

// Took counts an event that took this long.
func (d *Durations) Took(t time.Duration, values ...string) {
	if d != nil && d.vec != nil {
		d.vec.WithLabelValues(watch.Valid(values)...).Observe(t.Seconds())
	}
}
