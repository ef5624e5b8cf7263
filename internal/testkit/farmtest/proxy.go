package farmtest

import (
	"bufio"
	"context"
	"errors"
	"strings"
	"syscall"
)

// Proxy runs gavel proxy on the farm until the test ends, and returns its address.
func (f *Farm) Proxy(flags ...string) string {
	t := f.T
	t.Helper()
	c := Play(context.WithoutCancel(t.Context()), append([]string{"proxy", "--farm", f.Dir, "--listen", "127.0.0.1:0"}, flags...)...)
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var said SyncBuffer
	c.Stderr = &said
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(c.Process.Signal(syscall.SIGTERM), c.Wait()); err != nil {
			t.Errorf("gavel proxy ended with %v: %s", err, &said)
		} else if t.Failed() {
			t.Logf("gavel proxy said: %s", &said)
		}
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	address, ok := strings.CutPrefix(strings.TrimSpace(line), "ready ")
	if err != nil || !ok {
		t.Fatalf("gavel proxy printed %q: %v", line, err)
	}
	return address
}
