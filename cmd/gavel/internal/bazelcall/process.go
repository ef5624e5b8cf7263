package bazelcall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// exitSignalled is a shell's exit status for a program that a signal has ended, less that signal's number.
const exitSignalled = 128

// call runs Bazel, and returns its exit status. Bazel gets each signal once, and decides itself when to end.
func (b *Bazel) call(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) (status int, _ error) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	c := exec.Command(b.Program, args...)
	c.Stdin, c.Stdout, c.Stderr = stdin, stdout, stderr
	if err := c.Start(); err != nil {
		return 0, fmt.Errorf("starting Bazel: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	for {
		select {
		case s := <-signals:
			if s != os.Interrupt || !terminalSignalsAll() {
				_ = c.Process.Signal(s) // it fails if Bazel has just ended
			}
		case err := <-ended:
			return statusOf(err)
		}
	}
}

func statusOf(waited error) (int, error) {
	exit, ok := errors.AsType[*exec.ExitError](waited)
	if !ok {
		return 0, waited
	}
	if how, ok := exit.Sys().(syscall.WaitStatus); ok && how.Signaled() {
		return exitSignalled + int(how.Signal()), nil
	}
	return exit.ExitCode(), nil
}
