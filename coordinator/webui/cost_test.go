package webui

import (
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/farmtasks"
	"gavel/internal/base/webstyle"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

const (
	maxPageBytes = 200_000
	maxCostRatio = 1.3
)

type pageKind struct{ name, path string }

// kinds returns a page of every kind. The invocation is as large as one can be.
func (h *history) kinds() []pageKind {
	long := strings.Repeat(`"`, 200)
	notes := &gavelv1.InvocationNotes{Batch: 1}
	for i := range 200 {
		notes.Notes = append(notes.Notes, &gavelv1.InvocationNote{
			Kind: gavelv1.InvocationNote_Kind(1 + i%4), Invocation: "large", Target: long, Mnemonic: long, Output: long, Detail: long, Build: make([]byte, 32), RunMillis: 1,
		})
	}
	h.must(h.Farm.TakeNotes(h.tb.Context(), h.requesters[0].ID, notes))
	// plain finds an ordinary build of the reader.
	plain := func(from, step int) build.ID {
		for i := from; ; i += step {
			t, err := h.Farm.SettledBuild(h.logged[i].Build)
			h.must(err)
			if b := &t.Build; t.Pool.Name == "spot" && h.logged[i].Place.Summary && len(b.Attempts) == 3 && b.Requester == h.requesters[0].ID {
				return b.ID
			}
		}
	}
	n := len(h.logged)
	return []pageKind{
		{"now", "/"}, {"builds", "/builds"}, {"older", fmt.Sprintf("/builds?before=%d", n*2/3)}, {"search", fmt.Sprintf("/builds?id=%.6x", plain(0, 1))},
		{"new-build", fmt.Sprintf("/build/%x", plain(n-1, -1))}, {"old-build", fmt.Sprintf("/build/%x", plain(0, 1))},
		{"logged-build", fmt.Sprintf("/build/%x", plain(n/2, 1))}, // of a long history, only the log has it
		{"market", "/market"}, {"spot", "/pool/spot"}, {"batch", "/pool/batch"}, {"lease", "/pool/lease"}, {"lottery", "/pool/lottery"}, {"house", "/pool/house"},
		{"workers", "/workers"}, {"trends", "/trends"}, {"ledger", "/ledger"}, {"bazel", "/bazel"}, {"invocation", "/bazel/large"},
	}
}

// weigh returns the bytes of a page with all styles, scripts and icons, uncompressed.
func (h *history) weigh(tb testing.TB, path string) int {
	size := len(h.read(path, http.StatusOK)) + len(webstyle.Base) + len(webstyle.Icon)
	static, err := files.ReadDir("static")
	h.must(err)
	for _, file := range static {
		size += len(h.read("/static/"+file.Name(), http.StatusOK))
	}
	if size > maxPageBytes {
		tb.Errorf("%s has %d bytes, want at most %d", path, size, maxPageBytes)
	}
	return size
}

func (h *history) processorTime() time.Duration {
	var u syscall.Rusage
	h.must(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// cost returns the processor time of one page, as the mean of four.
func (h *history) cost(path string) time.Duration {
	before := h.processorTime()
	for range 4 {
		h.read(path, http.StatusOK)
	}
	return (h.processorTime() - before) / 4
}

// archiveOldest puts builds into the archive, where a running coordinator finds old ones. All would take
// another gigabyte.
func (h *history) archiveOldest(n int) {
	var builds []*build.Build
	for _, b := range h.logged[:n] {
		t, err := h.Farm.SettledBuild(b.Build)
		h.must(err)
		builds = append(builds, &t.Build)
	}
	h.must(h.Farm.Archive.(*farmtasks.Archive).Put(builds))
}

// BenchmarkPage compares every kind of page with 10⁵ settled builds and with 100. The state of the
// large farm is full. Both share one heap, so garbage is collected between the measurements.
func BenchmarkPage(b *testing.B) {
	small, large := newHistory(b, 100, 100), newHistory(b, raftfsm.MaxSettled, 100_000)
	large.archiveOldest(5000)
	few := small.kinds()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for i, many := range large.kinds() {
		b.Run(many.name, func(b *testing.B) {
			runtime.GC()
			var ratios []float64
			var costs []time.Duration
			for b.Loop() {
				cost := large.cost(many.path)
				costs, ratios = append(costs, cost), append(ratios, float64(cost)/float64(small.cost(few[i].path)))
			}
			slices.Sort(ratios)
			slices.Sort(costs)
			ratio := ratios[len(ratios)/2]
			b.ReportMetric(float64(costs[len(costs)/2]), "ns/op")
			b.ReportMetric(ratio, "x-100-builds")
			b.ReportMetric(float64(large.weigh(b, many.path)), "bytes")
			if ratio > maxCostRatio {
				b.Errorf("%s costs %.2f times what it costs with 100 builds, want at most %v", many.path, ratio, maxCostRatio)
			}
		})
	}
}
