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

// memoryStep is the unit to which the extra memory for a copy of the inputs is rounded up. Commands with similar inputs
// then have equal limits, and can reuse the same box.
const memoryStep = 512 << 10

// inputSetup describes how a command gets its inputs: through an overlay or as a copy.
type inputSetup struct {
	standing sandbox.Standing
	copied   bool
	size     inputcopy.Size // of the copy, with the standing outputs; zero without a copy
}

// inputsOf decides whether the inputs of s are copied, and measures the space that they take in the command's writable
// file system.
func (r *Runner) inputsOf(s sandbox.Spec) (in inputSetup, err error) {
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
func (in inputSetup) memoryBytes() int64 {
	entries := in.size.Entries * inputcopy.EntryBytes
	return in.standing.Bytes + (entries+memoryStep-1)/memoryStep*memoryStep
}

// diskBytes returns how much the inputs take of a file system on disk.
func (in inputSetup) diskBytes() int64 { return max(in.standing.Bytes, in.size.DiskBytes()) }

// fill writes the contents of the input files into the build directory `work`. It does nothing unless the inputs are
// copied.
func (in inputSetup) fill(ctx context.Context, s sandbox.Spec, work *os.File) error {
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
