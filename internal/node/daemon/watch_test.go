package daemon

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"gavel/internal/node/monitoring"
	"gavel/internal/testkit/promtext"
)

// An address that other machines reach is refused, unless the operator allows it.
func TestListen(t *testing.T) {
	for address, local := range map[string]bool{
		"": true, "127.0.0.1:9300": true, "[::1]:9300": true, "localhost:9300": true, "127.8.9.1:0": true,
		":9300": false, "0.0.0.0:9300": false, "[::]:9300": false, "192.0.2.1:9300": false, "farm.example:9300": false,
	} {
		if err := (Watch{Listen: address}).Validate(); (err == nil) != local {
			t.Errorf("%q: %v", address, err)
		}
		if err := (Watch{Listen: address, Remote: true}).Validate(); err != nil {
			t.Errorf("%q, allowed: %v", address, err)
		}
	}
	if err := (Watch{Listen: "9300", Remote: true}).Validate(); err == nil {
		t.Error("a port alone is accepted")
	}
}

func TestServe(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	address := l.Addr().String()
	check(t, l.Close())
	registry := new(monitoring.Registry)
	registry.Process()
	p := NewProgress(Host{})
	stop, err := monitoring.Serve(address, registry, func() error { return nil }, p.Ready)
	check(t, err)
	get := func(path string) (int, string) {
		t.Helper()
		answer, err := http.Get("http://" + address + path)
		check(t, err)
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		check(t, err)
		return answer.StatusCode, string(text)
	}
	if code, text := get("/readyz"); code != http.StatusServiceUnavailable || text != "it is starting\n" {
		t.Errorf("readyz: %d %q", code, text)
	}
	p.Set(Ready, "it works")
	for path, want := range map[string]string{"/readyz": "ok\n", "/healthz": "ok\n", "/debug/pprof/": "goroutine", "/debug/pprof/heap?debug=1": "heap profile"} {
		if code, text := get(path); code != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("%s: %d %q", path, code, text)
		}
	}
	code, text := get("/metrics")
	if values, err := promtext.Read(text); code != http.StatusOK || err != nil || values["go_goroutines"] == 0 {
		t.Errorf("metrics: %d %v\n%s", code, err, text)
	}
	if _, err := monitoring.Serve(address, registry, p.Ready, p.Ready); err == nil || !strings.Contains(err.Error(), "metrics_listen") {
		t.Errorf("a taken port: %v", err)
	}
	check(t, stop())
}

func TestProgress(t *testing.T) {
	var told []string
	p := NewProgress(Host{Tell: func(_ Condition, sentence string) { told = append(told, sentence) }})
	p.Set(Waiting, "waits")
	p.Set(Waiting, "waits")
	p.Set(Ready, "works")
	if got := strings.Join(told, ","); got != "waits,works" || p.Ready() != nil {
		t.Errorf("told %s, ready: %v", got, p.Ready())
	}
}
