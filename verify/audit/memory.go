package audit

import (
	"cmp"
	"context"

	"gavel/verify/tlog"
)

// memory is what an audit takes from an earlier one, and leaves for a later one.
type memory interface {
	// start puts the audit at its first leaf. It must then find the log's roots at the sizes in marks.
	start(ctx context.Context, a *auditor, marks []uint64) error
	// keep is called after each segment, and with nil where the replay ends.
	keep(ctx context.Context, a *auditor, s *segment) error
	// compare is called when all leaves are read.
	compare(a *auditor)
	// save is called last. ended says that the audit has made all its checks.
	save(a *auditor, ended bool) error
}

// forgetting is the memory of an audit that stands alone.
type forgetting struct{}

func (forgetting) start(_ context.Context, a *auditor, marks []uint64) error {
	a.startAtZero(marks)
	return nil
}

func (forgetting) keep(context.Context, *auditor, *segment) error { return nil }
func (forgetting) compare(*auditor)                               {}
func (forgetting) save(*auditor, bool) error                      { return nil }

func (a *auditor) startAtZero(marks []uint64) {
	a.leaves = &leafReader{walk: tlog.NewWalk(a.src, a.checkpoint.Size, marks...)}
}

// keep is a place where the audit can be interrupted.
func (a *auditor) keep(ctx context.Context, s *segment) error {
	interrupted := ctx.Err() // if it is set, the memory sees it too
	return cmp.Or(a.memory.keep(ctx, a, s), interrupted)
}

// rootAt returns the root of the first size leaves, if size was among the marks.
func (a *auditor) rootAt(size uint64) (root [32]byte, ok bool) {
	if root, ok = a.leaves.skipped[size]; ok {
		return root, true
	}
	return a.leaves.walk.RootAt(size)
}
