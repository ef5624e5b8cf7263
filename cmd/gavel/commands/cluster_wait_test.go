//go:build linux

package commands_test

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/commands"
	"gavel/internal/testkit/longtest"
)

// listener is told all that a command says.
type listener func(string)

func (l listener) Write(p []byte) (int, error) {
	l(string(p))
	return len(p), nil
}

// A script starts a coordinator in the background and asks at once. On a busy machine the port opens only later.
func TestStatusWaitsForACoordinatorThatStarts(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(time.Minute))
	var node sync.WaitGroup
	defer node.Wait()
	defer cancel()
	gavel := func(stderr io.Writer, args ...string) {
		if code := commands.Run(ctx, args, io.Discard, stderr); code != client.ExitDone {
			t.Errorf("gavel %s: exit status %d", strings.Join(args, " "), code)
		}
	}
	gavel(t.Output(), "cluster", "init", "--dir", dir, "--listen", "127.0.0.1:0")
	gavel(listener(func(said string) {
		t.Log(said)
		if strings.Contains(said, "waiting: no coordinator answers") {
			node.Go(func() { gavel(t.Output(), "coordinator", "--config", filepath.Join(dir, "coordinator.json")) })
		}
	}), "cluster", "status", "--wait", "--farm", dir)
}
