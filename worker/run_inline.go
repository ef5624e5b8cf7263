package worker

import (
	"context"
	"sync"

	"gavel/cas"
	"gavel/sandbox"
)

// contents maps the digests of small blobs to their content in memory.
type contents map[cas.Digest][]byte

// inliningRunner wraps the sandbox runner of one job. It receives small outputs in memory, so that no files or
// directories are created for them.
type inliningRunner struct {
	sandbox.Runner

	mu    sync.Mutex
	small contents // guarded by mu while commands run
	room  int64    // for more files; guarded by mu. Commands that run at the same time may each fill it.
}

func newInliningRunner(r sandbox.Runner, j *Job, small contents) *inliningRunner {
	if j.Direct {
		return &inliningRunner{Runner: r, small: small, room: inlineAnswerBytes}
	}
	return &inliningRunner{Runner: r, small: small, room: inlineBytes}
}

// Run implements sandbox.Runner.
func (r *inliningRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	if !s.Test && len(s.Reports) == 0 { // an annex takes its files from the disk
		r.mu.Lock()
		s.InlineBytes = max(0, r.room)
		r.mu.Unlock()
	}
	res, err := r.Runner.Run(ctx, s)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range res.Inline {
		r.small[cas.OfSum(f.Sum, int64(len(f.Content)))] = f.Content
		r.room -= int64(len(f.Content))
	}
	return res, err
}
