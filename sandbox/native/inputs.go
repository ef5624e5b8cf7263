package native

import (
	"context"
	"fmt"
	"os"

	"gavel/internal/base/inputcopy"
	"gavel/sandbox"
)

// An overlay shows the inputs, unless the kernel or a variation needs a copy. The box then makes the copy with empty files,
// and the runner writes their content before the command starts. So the content lies outside the command's cgroup, and a
// command that deletes its inputs gains no memory. Standing outputs are the command's own files, so the box copies them whole.

// memoryStep is the unit in which a limit of memory grows for the entries of a copy. Commands with
// similar inputs then have equal limits, and can use the same kept box.
const memoryStep = 512 << 10

// shownInputs says how a command gets its inputs.
type shownInputs struct {
	standing sandbox.Standing
	copied   bool
	size     inputcopy.Size // of the copy, with the standing outputs; zero without a copy
}

// inputsOf measures what the inputs of s take in the file system to which the command writes.
func (r *Runner) inputsOf(s sandbox.Spec) (in shownInputs, err error) {
	if in.standing, err = s.Standing(); err != nil {
		return in, err
	}
	// A file system on disk can be an overlay's upper layer on every kernel.
	in.copied = r.copies && !s.OnDisk || s.VariesInputs()
	if !in.copied {
		return in, nil
	}
	if in.size, err = inputcopy.Measure(s.InputDir); err != nil {
		return in, unavailable(fmt.Errorf("measuring the input tree: %w", err))
	}
	return in, nil
}

// memoryBytes returns how much of the box's memory the inputs take before the command starts.
func (in shownInputs) memoryBytes() int64 {
	entries := in.size.Entries * inputcopy.EntryBytes
	return in.standing.Bytes + (entries+memoryStep-1)/memoryStep*memoryStep
}

// diskBytes returns how much the inputs take of a file system on disk.
func (in shownInputs) diskBytes() int64 { return max(in.standing.Bytes, in.size.DiskBytes()) }

// fill writes the content of the copy in work.
func (in shownInputs) fill(ctx context.Context, s sandbox.Spec, work *os.File) error {
	if !in.copied {
		return nil
	}
	err := inputcopy.Fill(ctx, s.InputDir, work, in.standing.Paths)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return unavailable(fmt.Errorf("copying the inputs: %w", err))
	}
	return nil
}
