package reapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/ports"
	"gavel/internal/testkit/promtext"
)

// On a machine without idle time, a client gets all answers while the rebuilds wait. gavel confirm has them run at
// once, long before the backlog's age would.
func TestRebuildsWaitUntilConfirm(t *testing.T) {
	const actions = 6 // more than workers: deferred rebuilds keep none busy
	metrics := ports.Free(t, 4)
	f := farmtest.New(t, "--private", "--early", "--workers", "3", "--coordinators", "1", "--metrics-listen", metrics)
	r := dial(t, f.File().Endpoints[0])
	stop := fillProcessors(t.Context())
	defer stop()
	for i := range actions {
		d, err := r.action(t.Context(), fmt.Sprint("idle-", i), 0)
		if err != nil {
			t.Fatal(err)
		}
		if a, err := r.run(t.Context(), d); err != nil || a.Status.GetCode() != 0 || len(a.Result.OutputFiles) != 1 {
			t.Fatalf("%v %v", err, a)
		}
	}
	const waiting, agreed = `gavel_deferred_rebuilds{pool="default",state="idle"}`, `gavel_settled_builds_total{verdict="agreed"}`
	farmtest.Eventually(t, func() bool { return metricsAt(t, metrics)[waiting] == 2*actions }, "two rebuilds of each action wait")

	confirming, giveUp := context.WithTimeout(t.Context(), 2*time.Minute) // the backlog is due by its age after five
	defer giveUp()
	if code, out, errs := farmtest.Call(confirming, "confirm", "--farm", f.Dir, "--key", filepath.Join(f.Dir, "keys", "local")); code != client.ExitDone {
		t.Fatalf("gavel confirm ended with %d: %s%s", code, out, errs)
	}
	stop()
	farmtest.Eventually(t, func() bool { m := metricsAt(t, metrics); return m[waiting] == 0 && m[agreed] == actions }, "all builds are agreed")
	farmtest.Eventually(t, func() bool {
		var report struct{ Builds int }
		code, out, _ := farmtest.Call(t.Context(), "audit", "--farm", f.Dir, "--fresh", "--json")
		if code != client.ExitDone && code != client.ExitUsage { // the latter until the first epoch has ended
			t.Fatalf("the audit ended with %d: %s", code, out)
		}
		return json.Unmarshal([]byte(out), &report) == nil && report.Builds == actions
	}, "the audit has passed all builds")
}

// fillProcessors leaves no processor idle until stop is called.
func fillProcessors(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var spinning sync.WaitGroup
	for range runtime.NumCPU() {
		spinning.Go(func() {
			for ctx.Err() == nil {
				runtime.Gosched()
			}
		})
	}
	return func() {
		cancel()
		spinning.Wait()
	}
}

func metricsAt(t *testing.T, address string) map[string]float64 {
	t.Helper()
	answer, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	values, err := promtext.Read(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return values
}
