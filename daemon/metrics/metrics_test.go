package metrics

import (
	"os"
	"strings"
	"testing"
	"time"

	"gavel/internal/testkit/promtext"
)

func text(t *testing.T, r *Registry) string {
	t.Helper()
	var out strings.Builder
	if _, err := r.WriteTo(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// The text is right to the byte, whatever labels contain, and a strict reader takes it.
func TestText(t *testing.T) {
	r := new(Registry)
	calls := r.Counter("calls_total", `Calls, of "all" kinds \ of callers.`, "method", "code")
	waited := r.Durations("wait_seconds", "How long they waited.", []float64{0.5, 2}, "method")
	r.Counter("ends_total", "Ends.")
	r.Gauge("free_bytes", "What is free.", nil, func(set Set) { set(1 << 40) })
	calls.Add(1, "b", "OK")
	calls.Add(2, "a\"\\\n\xff", "OK")
	calls.Add(1, "b", "OK")
	for _, d := range []time.Duration{500 * time.Millisecond, time.Second, time.Minute} {
		waited.Took(d, "b")
	}
	const want = `# HELP calls_total Calls, of "all" kinds \\ of callers.
# TYPE calls_total counter
calls_total{method="a\"\\\n` + "\uFFFD" + `",code="OK"} 2
calls_total{method="b",code="OK"} 2
# HELP ends_total Ends.
# TYPE ends_total counter
ends_total 0
# HELP free_bytes What is free.
# TYPE free_bytes gauge
free_bytes 1.099511627776e+12
# HELP wait_seconds How long they waited.
# TYPE wait_seconds histogram
wait_seconds_bucket{method="b",le="0.5"} 1
wait_seconds_bucket{method="b",le="2"} 2
wait_seconds_bucket{method="b",le="+Inf"} 3
wait_seconds_sum{method="b"} 61.5
wait_seconds_count{method="b"} 3
`
	got := text(t, r)
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if _, err := promtext.Read(got); err != nil {
		t.Error(err)
	}
}

func TestProcess(t *testing.T) {
	r := new(Registry)
	r.Process()
	r.Free("free_bytes", "What is free.", t.TempDir())
	values, err := promtext.Read(text(t, r))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"process_resident_memory_bytes", "process_open_fds", "process_cpu_seconds_total", "go_goroutines", "free_bytes"} {
		if values[name] <= 0 {
			t.Errorf("%s is %v", name, values[name])
		}
	}
	if began := values["process_start_time_seconds"]; began < 1.7e9 || began > float64(time.Now().Unix()+1) {
		t.Errorf("the process began at %v", began)
	}
}

// Where nobody reads metrics, counting costs nothing and breaks nothing.
func TestNobodyReads(t *testing.T) {
	var r *Registry
	r.Counter("calls_total", "Calls.").Add(1)
	r.Durations("wait_seconds", "Waits.", nil).Took(time.Second)
	r.Gauge("free_bytes", "Free.", nil, func(Set) { t.Error("asked") })
	if _, err := r.WriteTo(os.Stderr); err != nil {
		t.Error(err)
	}
}
