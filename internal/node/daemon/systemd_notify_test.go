package daemon

import (
	"net"
	"os"
	"path/filepath"
	"testing"
)

func TestNotify(t *testing.T) {
	for _, socket := range []string{filepath.Join(t.TempDir(), "notify"), "@gavel-test-" + filepath.Base(t.TempDir())} {
		l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv(SystemdVariable, socket)
		m := TakeSystemd()
		if _, there := os.LookupEnv(SystemdVariable); there {
			t.Error("processes that this one starts would speak for it")
		}
		for want, tell := range map[string]func() error{
			"READY=1\nSTATUS=it works":                         func() error { return m.Ready("it\nworks") },
			"STATUS=it waits":                                  func() error { return m.Status("it waits") },
			"EXTEND_TIMEOUT_USEC=60000000\nSTATUS=it converts": func() error { return m.Starting("it converts") },
			"STOPPING=1":                                       m.Stopping,
		} {
			if err := tell(); err != nil {
				t.Fatal(err)
			}
			got := make([]byte, 100)
			if n, err := l.Read(got); err != nil || string(got[:n]) != want {
				t.Errorf("%s: got %q, want %q, %v", socket, got[:n], want, err)
			}
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		if err := m.Stopping(); err == nil {
			t.Error("a manager that is gone has heard")
		}
	}
	t.Setenv(SystemdVariable, "")
	if err := TakeSystemd().Ready("nobody asks"); err != nil {
		t.Error(err)
	}
}
