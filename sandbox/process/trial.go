package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"gavel/sandbox"
	"gavel/sandbox/selftest"
)

// Try starts a sandbox whose command does not exist. The error is ctx's, or wraps sandbox.ErrUnavailable.
func (r *Runner) Try(ctx context.Context) error {
	empty, err := os.MkdirTemp(filepath.Split(r.prefix))
	if err != nil {
		return unavailable(err)
	}
	s := selftest.Spec(empty)
	s.Root, s.OutputDir = sandbox.HostRoot, empty
	res, err := r.Run(ctx, s)
	if err == nil {
		err = selftest.Check(res)
	}
	return selftest.Blame(ctx, errors.Join(err, os.Remove(empty)))
}
