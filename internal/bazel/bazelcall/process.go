package bazelcall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
)

// exitSignalled plus a signal's number is the exit status that a shell reports for a program killed by that signal.
const exitSignalled = 128

// call runs a program, and returns its exit status. It forwards the signals that the program does not already get from the
// terminal, and leaves it to the program when to exit.
func call(ctx context.Context, program string, args []string, stdin io.Reader, stdout, stderr io.Writer) (status int, _ error) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	c := exec.Command(program, args...)
	c.Stdin, c.Stdout, c.Stderr = stdin, stdout, stderr
	if err := c.Start(); err != nil {
		return 0, fmt.Errorf("starting %s: %w", filepath.Base(program), err)
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	for {
		select {
		case s := <-signals:
			if s != os.Interrupt || !terminalSignalsAll() {
				_ = c.Process.Signal(s) // it fails if the program has just ended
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
