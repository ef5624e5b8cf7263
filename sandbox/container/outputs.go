package container

import (
	"context"

	"gavel/sandbox"
)

// Collect copies the outputs of a command from its build directory,
// and records in res which are missing. Its errors are ctx's or wrap
// sandbox.ErrUnavailable.
func Collect(ctx context.Context, s sandbox.Spec, sc Scratch, res *sandbox.Result) error {
	if _, onDisk := sc.Tmp(); s.OnDisk && !onDisk {
		defer res.Note(sandbox.InMemory)
	}
	if !res.HasOutputs(s) {
		return nil
	}
	if len(s.Outputs) == 0 {
		return nil
	}
	work, err := sc.Open()
	if err != nil {
		return Unavailable(err)
	}
	defer work.Close()
	return res.Collect(ctx, work, s)
}
