//go:build unix

package bazelcall

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// startScript replaces this process with the script's shell, as Bazel's own client does. So the program gets each signal exactly
// once, and the temporary directory need not allow programs. It returns only if that fails.
func (b *Bazel) startScript(context.Context) (status int, _ error) {
	script, err := os.ReadFile(b.scriptFile())
	if err != nil {
		return 0, fmt.Errorf("reading the script of bazel run: %w", err)
	}
	firstLine, _, _ := strings.Cut(string(script), "\n")
	shell := strings.Fields(strings.TrimPrefix(firstLine, "#!"))
	if !strings.HasPrefix(firstLine, "#!") || len(shell) == 0 {
		return 0, fmt.Errorf("the script of bazel run names no shell: %.100q", firstLine)
	}
	if err := os.RemoveAll(b.Dir); err != nil {
		return 0, err
	}
	err = syscall.Exec(shell[0], append(shell, "-c", string(script)), os.Environ())
	return 0, fmt.Errorf("starting %s: %w", shell[0], err)
}

// terminalSignalsAll reports whether this process is in a terminal's foreground, so that Ctrl-C reaches Bazel too.
func terminalSignalsAll() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer terminal.Close()
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && int32(foreground) == int32(unix.Getpgrp())
}
