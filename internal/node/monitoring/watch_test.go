package monitoring

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A node that does not work says so, and only this machine's programs get profiles.
func TestRefusals(t *testing.T) {
	h := handler(new(Registry), func() error { return errors.New("no disk") }, nil)
	for path, want := range map[string]int{"/healthz": http.StatusServiceUnavailable, "/debug/pprof/heap": http.StatusForbidden, "/metrics": http.StatusOK} {
		to := httptest.NewRecorder()
		h.ServeHTTP(to, httptest.NewRequest(http.MethodGet, path, nil)) // from 192.0.2.1
		if to.Code != want {
			t.Errorf("%s: %d, want %d", path, to.Code, want)
		}
	}
}

func scrape(r *Registry) *httptest.ResponseRecorder {
	to := httptest.NewRecorder()
	handler(r, nil, nil).ServeHTTP(to, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return to
}

// Nodes in one process have metrics of the same names and share no value. Labels stand as they were
// declared, in every answer.
func TestNodesCountApart(t *testing.T) {
	for _, method := range []string{"a", "b"} {
		r := new(Registry)
		r.Counter("calls_total", "Calls.", "method", "code").WithLabelValues(method, "OK").Inc()
		want := "# HELP calls_total Calls.\n# TYPE calls_total counter\ncalls_total{method=\"" + method + "\",code=\"OK\"} 1\n"
		for range 2 {
			if got := scrape(r); got.Body.String() != want || got.Header().Get("Content-Type") != metricsMediaType {
				t.Errorf("got %v\n%s\nwant\n%s", got.Header(), got.Body, want)
			}
		}
	}
}

// A gauge with the wrong number of labels fails the request, and does not end the process.
func TestWrongLabels(t *testing.T) {
	r := new(Registry)
	r.Gauge("builds", "Builds.", []string{"state"}, func(set Set) { set(1) })
	if got := scrape(r); got.Code != http.StatusInternalServerError || !strings.Contains(got.Body.String(), "builds") {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}
