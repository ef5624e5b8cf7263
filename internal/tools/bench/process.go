package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

const (
	stepLimit = 10 * time.Minute // a build or a confirmation that takes longer hangs
	stopLimit = time.Minute      // a farm needs some seconds to end its nodes
)

// command returns a command that is interrupted when ctx ends. It has a process group of its own,
// so Ctrl-C reaches only the benchmark, which ends Bazel and the proxies before their farms.
func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, program, args...)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
	c.WaitDelay = stopLimit
	return c
}

// output runs a command and returns its standard output. An error has all that the command printed.
func output(c *exec.Cmd) (string, error) {
	var said bytes.Buffer
	c.Stderr = &said
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", c, err, out, &said)
	}
	return strings.TrimSpace(string(out)), nil
}

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
