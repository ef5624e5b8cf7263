package service

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"gavel/cas"
	"gavel/internal/protocol/saltedhash"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// saltTimeout is how long a check of salted digests (a saltPass) keeps running, or keeps its outcome cached,
// after the last caller has stopped waiting. The check reads all bytes of a result, so it may be slow. A peer
// waits only seconds for an answer and then asks again, so the check must outlive the call.
const saltTimeout = 30 * time.Second

// errUploaderLacked means that a worker's uploaded outputs do not match the salted digest that it revealed earlier. A
// salted digest is a hash of the outputs with a value that differs for each worker. It shows that the worker really had
// those bytes.
var errUploaderLacked = errors.New("the salted digest in the uploader's opening does not match these outputs")

// saltKey identifies a saltPass. It includes the number of attempts, because a build may get more validators
// later, and their salted digests need a new check.
type saltKey struct {
	build    build.ID
	attempts int
}

// saltPass is one check of the salted digests that a build's workers have revealed. A salted digest is a hash of the
// result's files with a value that differs for each worker. So the check reads all bytes of the delivered result.
type saltPass struct {
	done    chan struct{} // closed when lacking and err are set
	lacking []uint32
	err     error

	waiters int         // guarded by the lock of saltPasses
	idle    *time.Timer // cancels and removes the pass; the timer runs only while there are no waiters
}

// saltPasses tracks the passes over a result's output files that check the workers' salted digests. A salted digest is
// a hash of the outputs with a value that differs for each worker. All callers that ask about the same result share one
// pass, so the files are read only once.
type saltPasses struct {
	mu     sync.Mutex
	passes map[saltKey]*saltPass
}

// await returns the outcome of the check of salted digests that key names. If that check is neither running nor cached,
// await starts it by calling find. A check that has failed with an error is not cached.
func (s *saltPasses) await(ctx context.Context, key saltKey, find func(context.Context) ([]uint32, error)) ([]uint32, error) {
	s.mu.Lock()
	p := s.passes[key]
	if p == nil {
		p = s.begin(key, find)
	}
	p.waiters++
	p.idle.Stop()
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if p.waiters--; p.waiters == 0 {
			p.idle.Reset(saltTimeout)
		}
	}()
	select {
	case <-p.done:
		return p.lacking, p.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// begin starts a check of salted digests, by calling find in the background, and registers the check under key. The
// caller must hold s.mu.
func (s *saltPasses) begin(key saltKey, find func(context.Context) ([]uint32, error)) *saltPass {
	ctx, cancel := context.WithCancel(context.Background())
	p := &saltPass{done: make(chan struct{})}
	forget := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		cancel()
		if s.passes[key] == p {
			delete(s.passes, key)
		}
	}
	if s.passes == nil {
		s.passes = map[saltKey]*saltPass{}
	}
	s.passes[key], p.idle = p, time.AfterFunc(saltTimeout, forget)
	go func() {
		defer close(p.done)
		if p.lacking, p.err = find(ctx); p.err != nil {
			forget()
		}
	}()
	return p
}

// Check returns the statement that coordinators sign once the outputs of a worker's attempt are stored.
//
// Under build.RuleSaltedOutputs, each worker also reveals a hash of the outputs with its own salt, to show that it
// really had them. Check recomputes those hashes. The statement lists the attempts that claimed the same result with a
// wrong hash. Check fails if the given attempt is one of them.
func (b *Blobs) Check(ctx context.Context, of *build.Build, attempt int) (*build.Checked, error) {
	a := &of.Attempts[attempt]
	m := &build.Checked{Vouched: build.Vouched{Build: of.ID, Lease: a.Lease(of.ID), Digest: a.Result()}}
	var cluster build.ID
	var due []uint32
	b.fsm.Read(func(st *raftfsm.State) {
		if pool, ok := st.Pool(of.Terms.Pool); ok {
			cluster, due = st.Cluster(), of.Salted(pool)
		}
	})
	if !slices.Contains(due, uint32(attempt)) {
		return m, nil
	}
	lacking, err := b.salts.await(ctx, saltKey{of.ID, len(of.Attempts)}, func(ctx context.Context) ([]uint32, error) {
		return b.wrongSaltedDigests(ctx, cluster, of, a, due)
	})
	if err != nil {
		return nil, err
	}
	if slices.Contains(lacking, uint32(attempt)) {
		return nil, errUploaderLacked
	}
	m.Attempts, m.Lacking = uint32(len(of.Attempts)), lacking
	return m, nil
}

// wrongSaltedDigests checks the salted digests that workers have revealed. A salted digest is a hash of the output
// files with a value that differs for each worker. wrongSaltedDigests recomputes them from the files that `uploader`
// has stored. `due` lists the attempts to check, as indexes into of.Attempts. The result lists those whose digest is
// wrong.
func (b *Blobs) wrongSaltedDigests(ctx context.Context, cluster build.ID, of *build.Build, uploader *build.Attempt, due []uint32) (out []uint32, err error) {
	m, err := b.Manifest(ctx, uploader.Worker, manifestDigest(&uploader.Opening.Summary))
	if err != nil {
		return nil, err
	}
	salts := make([]build.ID, len(due))
	for n, i := range due {
		salts[n] = build.Salt(cluster, of.ID, of.Attempts[i].Worker)
	}
	sums, err := saltedhash.Sums(ctx, m, func(_ string, d cas.Digest) (io.ReadCloser, error) { return b.store.Open(ctx, d) }, salts...)
	if err != nil {
		return nil, err
	}
	for n, i := range due {
		if of.Attempts[i].Opening.Work.Salted != sums[n] {
			out = append(out, i)
		}
	}
	return out, nil
}
