// Package selftest provides the test run with which a runner checks itself. The run's command does not exist, so it
// needs no tools and no image. A sandbox that reports the command as missing has completed every step of a start.
package selftest

import (
	"context"
	"errors"
	"fmt"

	"gavel/sandbox"
)

// timeMillis is the test run's time limit. It is far more than a start takes on a busy machine.
const timeMillis = 30_000

// Spec returns the Spec of the test run, with all limits filled in and without a Root. empty must be an empty
// directory.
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

// Blame wraps the error of a test run in sandbox.ErrUnavailable, because no customer's command can be at fault. If ctx
// has ended, it returns ctx's error instead.
func Blame(ctx context.Context, err error) error {
	switch {
	case err == nil, errors.Is(err, sandbox.ErrUnavailable):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return fmt.Errorf("%w: %w", sandbox.ErrUnavailable, err)
}
