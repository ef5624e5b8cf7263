package builds

import (
	"context"
	"errors"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/bazel/buildevents"
)

const (
	// lateNotes is the extra time, beyond the usual delay, that the records (notes) of an invocation may need to reach a
	// busy farm.
	lateNotes = 2 * time.Second
	askEvery  = 200 * time.Millisecond
)

// unknownError says that the farm has no such invocation or action.
type unknownError struct{ error }

func (e unknownError) Unwrap() error { return e.error }

func unknown(err error) error { return cli.Refused(unknownError{err}) }

// whenNoted calls ask after the records (notes) of a just-finished invocation have had time to reach the farm, and
// retries briefly while the invocation is unknown.
//
// Bazel exits without waiting for these records. An earlier query would miss the invocation's last actions, or be
// answered for the previous invocation.
func whenNoted(ctx context.Context, q query, ask func() (*gavelv1.Explanation, error)) (*gavelv1.Explanation, error) {
	if q.build != nil && q.invocation == "" { // a build needs no notes
		return ask()
	}
	if !retry.Pause(ctx, buildevents.NotesPause+askEvery) {
		return nil, ctx.Err()
	}
	for deadline := time.Now().Add(lateNotes); ; {
		e, err := ask()
		_, lacking := errors.AsType[unknownError](err)
		if !lacking || !time.Now().Before(deadline) || !retry.Pause(ctx, askEvery) {
			return e, err
		}
	}
}
