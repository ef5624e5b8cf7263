//go:build linux

package docker

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/sandbox"
)

func TestTrialFollowsTheEngine(t *testing.T) {
	needEngine(t)
	p := newProxy(t)
	r := newRunner(t, func(c *Config) { c.Host = p.host })
	closing(t, r)
	for _, cut := range []int{0, -1, 0} {
		p.lose(cut)
		for name, ask := range map[string]func(context.Context) error{"Ping": r.Ping, "Try": r.Try} {
			if err := ask(t.Context()); (err == nil) != (cut == 0) || err != nil && !errors.Is(err, sandbox.ErrUnavailable) {
				t.Errorf("%s with %d connections cut: %v", name, cut, err)
			}
		}
	}
	noTrialLeft(t, r)
}

// An engine may answer, and still start no container.
func TestTrialStartsAContainer(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	if err := os.Remove(r.initPath); err != nil {
		t.Fatal(err)
	}
	if err := r.Ping(t.Context()); err != nil {
		t.Error(err)
	}
	s, _ := shell(t, busybox, "true")
	_, ran := r.Run(t.Context(), s)
	if tried := r.Try(t.Context()); !errors.Is(tried, sandbox.ErrUnavailable) || !errors.Is(ran, sandbox.ErrUnavailable) {
		t.Errorf("without the init program, Try says %v, and Run says %v", tried, ran)
	}
	noTrialLeft(t, r)
}

func TestPingOfAnEngineThatHangs(t *testing.T) {
	needEngine(t)
	socket := filepath.Join(t.TempDir(), "s")
	silent, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	engine, err := connect("unix://" + socket)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := (&Runner{engine: engine}).Ping(ctx); !errors.Is(err, sandbox.ErrUnavailable) {
		t.Error(err)
	}
}

func noTrialLeft(t *testing.T, r *Runner) {
	t.Helper()
	noLeftovers(t, r)
	if got := tags(t, r, trialImage(r.config.Owner).Root()); got != nil {
		t.Errorf("the trial's image is left, as %q", got)
	}
}
