//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/invitation"
	"gavel/coordinator"
)

// onWaiting ends a command when it says that it waits.
type onWaiting func()

func (f onWaiting) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "waiting for an invitation") {
		f()
	}
	return len(p), nil
}

func TestPrepareFoundsOneFarm(t *testing.T) {
	invitations, first, empty := t.TempDir(), t.TempDir(), t.TempDir()
	check(t, os.Mkdir(filepath.Join(invitations, "..data"), 0o755))
	prepare := func(dir, name string) error {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		c := prepareCommand()
		c.SetOut(io.Discard)
		c.SetErr(onWaiting(stop))
		c.SetArgs([]string{"--dir", dir, "--name", name, "--founder", "gavel-0", "--invitations", invitations, "--listen", "127.0.0.1:0", "--advertise", name + ".invalid"})
		return c.ExecuteContext(ctx)
	}
	waits := func(name string) {
		t.Helper()
		err := prepare(empty, name)
		if made, _ := os.ReadDir(empty); err == nil || !strings.Contains(err.Error(), "interrupted") && !errors.Is(err, context.Canceled) || len(made) > 0 {
			t.Errorf("%s does not wait: %v; it has made %v", name, err, made)
		}
	}
	waits("gavel-1")
	check(t, prepare(first, "gavel-0"))
	check(t, prepare(first, "gavel-0")) // at each later start
	c, err := coordinator.LoadConfig(filepath.Join(first, "coordinator.json"))
	check(t, err)
	at := c.Addresses()
	for told, bound := range map[string]string{at.API: c.Listen, at.Raft: c.RaftListen, at.Log: c.LogListen} {
		if port, ok := strings.CutPrefix(told, "gavel-0.invalid:"); !ok || bound != "127.0.0.1:"+port {
			t.Errorf("it listens on %s, and tells others %s", bound, told)
		}
	}
	check(t, os.WriteFile(filepath.Join(invitations, "gavel-1"), []byte("gavel cluster join gavelinvite1_cut\n"), 0o600))
	waits("gavel-0") // it has lost its disk
	if err := prepare(empty, "gavel-1"); !errors.Is(err, invitation.ErrMistyped) {
		t.Errorf("a damaged invitation: %v", err)
	}
}

func TestAdvertiseTakesAHost(t *testing.T) {
	for _, host := range []string{"0.0.0.0", "::", "farm.invalid:7300", "http://farm.invalid", "two words", "$(POD).invalid"} {
		if _, err := run(t, initCommand(), "--dir", t.TempDir(), "--listen", "127.0.0.1:0", "--advertise", host); !strings.Contains(fmt.Sprint(err), "--advertise") {
			t.Errorf("%q: %v", host, err)
		}
	}
}
