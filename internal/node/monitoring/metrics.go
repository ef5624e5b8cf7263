// Package monitoring serves a node's metrics, health checks and profiles over HTTP. It never uses Prometheus' global
// registry, because tests and simulations run many nodes in one process. It does no work between requests.
package monitoring

import (
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// Registry has the metrics of one node. It is safe for concurrent use, and its zero value is empty.
// Adding a metric panics if its name is malformed or taken.
type Registry struct {
	mu     sync.Mutex
	all    *prometheus.Registry // nil until the first metric; guarded by mu
	labels sync.Map             // of each metric by its name, in the order of their declaration
}

func (r *Registry) registry() *prometheus.Registry {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = prometheus.NewRegistry()
	}
	return r.all
}

func (r *Registry) add(name string, labels []string, c prometheus.Collector) {
	r.registry().MustRegister(c)
	r.labels.Store(name, labels)
}

// Counter adds a metric that only grows.
func (r *Registry) Counter(name, help string, labels ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	r.add(name, labels, c)
	return c
}

// Histogram adds a metric that counts values in buckets with ascending bounds.
func (r *Registry) Histogram(name, help string, bounds []float64, labels ...string) *prometheus.HistogramVec {
	h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: bounds}, labels)
	r.add(name, labels, h)
	return h
}

// Set reports one value of a metric. values are the label values, in the order in which the labels were declared.
type Set func(value float64, values ...string)

// Gauge adds a metric whose value can go up and down. Each scrape calls read, which sets one value for each combination
// of labels.
func (r *Registry) Gauge(name, help string, labels []string, read func(Set)) {
	r.add(name, labels, reader{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue, read})
}

// Total is like Gauge, for a metric that only grows.
func (r *Registry) Total(name, help string, labels []string, read func(Set)) {
	r.add(name, labels, reader{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue, read})
}

// reader is a prometheus.Collector that, unlike a GaugeFunc, may have any number of values.
type reader struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(Set)
}

func (c reader) Describe(to chan<- *prometheus.Desc) { to <- c.desc }

func (c reader) Collect(to chan<- prometheus.Metric) {
	c.read(func(value float64, values ...string) {
		m, err := prometheus.NewConstMetric(c.desc, c.kind, value, Valid(values)...)
		if err != nil {
			m = prometheus.NewInvalidMetric(c.desc, err)
		}
		to <- m
	})
}

// Valid returns a copy of the label values in which invalid UTF-8 is replaced, because Prometheus rejects it.
func Valid(values []string) []string {
	values = slices.Clone(values)
	for i, v := range values {
		values[i] = strings.ToValidUTF8(v, "\uFFFD")
	}
	return values
}

// WriteTo writes all metrics in Prometheus' text format, version 0.0.4. The library sorts labels by name.
// WriteTo restores the order of their declaration, because scripts match whole lines.
func (r *Registry) WriteTo(w io.Writer) (int64, error) {
	families, err := r.registry().Gather()
	if err != nil {
		return 0, err
	}
	var text strings.Builder
	for _, f := range families {
		declared, _ := r.labels.Load(f.GetName())
		labels, _ := declared.([]string)
		for _, m := range f.Metric {
			m.Label = slices.SortedFunc(slices.Values(m.Label), func(a, b *dto.LabelPair) int { // a copy: the metric owns the slice
				return slices.Index(labels, a.GetName()) - slices.Index(labels, b.GetName())
			})
		}
		if _, err := expfmt.MetricFamilyToText(&text, f); err != nil {
			return 0, err
		}
	}
	n, err := io.WriteString(w, text.String())
	return int64(n), err
}
