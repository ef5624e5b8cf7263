package audit

import (
	"cmp"
	"context"

	"gavel/verify/tlog"
)

// memory loads the state that an earlier audit saved, and saves this audit's state for a later one.
type memory interface {
	// start sets a.leaves to a reader that begins at the first leaf to check. marks lists the tree sizes for which a.rootAt must
	// later return the log's root hash.
	start(ctx context.Context, a *auditor, marks []uint64) error
	// saveProgress may save the audit's progress. It is called after each stretch s of the log has been checked, which is
	// normally one epoch. It is called once more, with s nil, when the replay ends.
	saveProgress(ctx context.Context, a *auditor, s *segment) error
	// compare checks the log against the earlier audit's checkpoint. It is called after all leaves are read.
	compare(a *auditor)
	// save stores the audit's state, and is called last. ended is true if the audit has made all its checks.
	save(a *auditor, ended bool) error
}

// noMemory implements memory for an audit that neither loads nor saves a state.
type noMemory struct{}

func (noMemory) start(_ context.Context, a *auditor, marks []uint64) error {
	a.startAtZero(marks)
	return nil
}

func (noMemory) saveProgress(context.Context, *auditor, *segment) error { return nil }
func (noMemory) compare(*auditor)                                       {}
func (noMemory) save(*auditor, bool) error                              { return nil }

func (a *auditor) startAtZero(marks []uint64) {
	a.leaves = &leafReader{walk: tlog.NewWalk(a.src, a.checkpoint.Size, marks...)}
}

// saveProgress gives a.memory a chance to save the audit's progress. If ctx has ended, it returns ctx's error.
func (a *auditor) saveProgress(ctx context.Context, s *segment) error {
	interrupted := ctx.Err() // read first, so that an interruption is reported only after memory.saveProgress had a chance to save
	return cmp.Or(a.memory.saveProgress(ctx, a, s), interrupted)
}

// rootAt returns the root hash that the log had when it had `size` leaves. Roots are remembered only for the sizes that
// were passed to memory.start; for any other size, ok is false.
func (a *auditor) rootAt(size uint64) (root [32]byte, ok bool) {
	if root, ok = a.leaves.skipped[size]; ok || a.leaves.span != nil {
		return root, ok
	}
	return a.leaves.walk.RootAt(size)
}
