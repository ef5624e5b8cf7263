package engine

import (
	"context"
	"errors"
	"fmt"
	"os"

	"gavel/sandbox"
)

// ErrUnfit is wrapped by errors that a retry on this machine cannot solve.
var ErrUnfit = errors.New("this machine cannot run the build")

// Run runs a command. If no sandbox would accept it, the result is a failed command, which
// is the same on every machine and tells the requester why. If only this machine cannot run
// it, the error wraps ErrUnfit, and another machine may try.
func Run(ctx context.Context, runner sandbox.Runner, spec sandbox.Spec) (sandbox.Result, error) {
	spec, err := spec.Complete()
	if err == nil {
		if _, err = spec.Standing(); err != nil && !errors.Is(err, sandbox.ErrRefused) {
			return sandbox.Result{}, err
		}
	}
	if err != nil {
		return sandbox.Result{Status: sandbox.Exited, ExitCode: sandbox.ExitNotExecutable, Detail: err.Error()}, nil
	}
	res, err := runner.Run(ctx, spec)
	if errors.Is(err, sandbox.ErrRefused) {
		return res, fmt.Errorf("%w: %w", ErrUnfit, err)
	}
	if err != nil {
		return res, fmt.Errorf("running the command: %w", err)
	}
	return res, nil
}

// ClearDir makes dir an empty directory.
func ClearDir(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("emptying a work directory: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("creating a work directory: %w", err)
	}
	return nil
}
