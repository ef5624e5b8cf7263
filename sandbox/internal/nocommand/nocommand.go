// Package nocommand has the run with which a runner tries itself. Its command does not exist, so it needs no tools and no
// image. A sandbox that reports the command as missing has gone through every step of a start.
package nocommand

import (
	"context"
	"errors"
	"fmt"

	"gavel/sandbox"
)

// timeMillis is far more than a start takes on a busy machine.
const timeMillis = 30_000

// Spec returns the run, with complete limits and without a Root. empty is a directory without files.
func Spec(empty string) sandbox.Spec {
	return sandbox.Spec{Argv: []string{"/no-command"}, InputDir: empty, Limits: sandbox.Limits{TimeMillis: timeMillis}.WithDefaults()}
}

// Check returns an error unless the sandbox has reported the command as missing.
func Check(res sandbox.Result) error {
	if res.Status != sandbox.Exited || res.ExitCode != sandbox.ExitNotFound {
		return fmt.Errorf("a deliberately missing command should exit with code %d, but ended with sandbox status %d and exit code %d", sandbox.ExitNotFound, res.Status, res.ExitCode)
	}
	return nil
}

// Blame wraps the error of a trial in sandbox.ErrUnavailable, unless ctx has ended. No customer's command can be at fault.
func Blame(ctx context.Context, err error) error {
	switch {
	case err == nil, errors.Is(err, sandbox.ErrUnavailable):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return fmt.Errorf("%w: %w", sandbox.ErrUnavailable, err)
}
