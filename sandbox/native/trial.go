package native

import (
	"context"

	"gavel/sandbox/selftest"
)

// Try builds a sandbox in which nothing runs. The error is ctx's, or wraps sandbox.ErrUnavailable.
func (r *Runner) Try(ctx context.Context) error {
	leave, err := r.enter()
	if err != nil {
		return err
	}
	defer leave()
	return selftest.Blame(ctx, r.try(ctx))
}
