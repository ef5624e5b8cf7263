package worker

import (
	"context"
	"sync"

	"gavel/cas"
	"gavel/sandbox"
)

// contents are small blobs in memory.
type contents map[cas.Digest][]byte

// inliningRunner is the sandbox runner of one job. It takes small outputs in memory, so that they cost no
// files and directories.
type inliningRunner struct {
	sandbox.Runner

	mu    sync.Mutex
	small contents // guarded by mu while commands run
}

// Run implements sandbox.Runner.
func (r *inliningRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	if !s.Test && len(s.Reports) == 0 { // an annex takes its files from the disk
		s.InlineBytes = inlineOutputBytes
	}
	res, err := r.Runner.Run(ctx, s)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range res.Inline {
		r.small[cas.OfSum(f.Sum, int64(len(f.Content)))] = f.Content
	}
	return res, err
}
