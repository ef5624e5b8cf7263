// Package health tracks whether a blob store works. It learns of failures from the store's users and from its own
// probes, and never repairs anything. After a failure, the store counts as working only once a write has succeeded. A
// refused blob does not count as a failure, because the sender chooses the blob.
package health

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"gavel/cas"
	"gavel/internal/base/httpretry"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/retry"
)

const (
	// probeEvery is the pause between two test requests (probes) to the store. probeLimit is how long one probe may take.
	// Their sum is far below one minute, the time that a worker can afford to lose in its transfers.
	probeEvery = 2 * time.Second
	probeLimit = 10 * time.Second
	// idleProbeEvery is the pause between probes while nobody needs the store.
	idleProbeEvery = time.Minute
	// failureLasts is how long the store counts as broken after a failed call, even if probes succeed. It is longer than a
	// client's pause between two attempts.
	failureLasts = 4 * time.Second
	// busyLasts is how long a store may answer every probe with "slow down" and still count as working.
	busyLasts = 20 * time.Second
	// fullLasts is how long LatelyFull stays true after the store refused a write for lack of space.
	fullLasts = 5 * time.Minute
)

// ErrFull is wrapped by errors of a service that has no room.
var ErrFull = errors.New("no room")

// Watch tracks the health of one store. It is safe for concurrent use.
type Watch struct {
	// Idle, unless nil, reports whether nothing currently depends on the store. An idle store that works and has no calls
	// is probed less often, because services bill each request. Set Idle before calling Run.
	Idle func() bool

	name    string
	log     *slog.Logger
	calls   atomic.Int64 // that Bound has begun and that are not released
	refused atomic.Bool  // a write was refused since the last probe
	busy    time.Time    // since then every probe was told to slow down; Run owns it

	mu      sync.Mutex // guards what follows
	trouble error
	until   time.Time       // before then no probe ends the trouble
	full    time.Time       // before then LatelyFull is true
	answers context.Context // has ended while the store leaves probes without an answer
	silence context.CancelCauseFunc
}

// New returns a Watch that assumes at first that the store works. In messages, name follows the words "the store".
func New(name string, log *slog.Logger) *Watch {
	w := &Watch{name: name, log: log}
	w.answers, w.silence = context.WithCancelCause(context.Background())
	return w
}

// Trouble returns a *cas.StoreError while the store does not work.
func (w *Watch) Trouble() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.trouble
}

// hashes matches blob digests. They are removed from error texts, because every account can read why a store does not
// work.
var hashes = lazyregexp.New(`[0-9a-f]{64}([/-][0-9]+\b)?`)

// Named converts err to a *cas.StoreError with this store's name. It does not record a failure.
func (w *Watch) Named(err error) *cas.StoreError {
	full := errors.Is(err, ErrFull) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	return &cas.StoreError{Store: w.name, Full: full, Why: hashes.ReplaceAllString(err.Error(), "…")}
}

// Failed records a failure of the store, and returns err as a *cas.StoreError. If err means "no space", "file too
// large" or "slow down", Failed calls Refused instead.
func (w *Watch) Failed(err error) error {
	if named := w.Named(err); !named.Full && !errors.Is(err, syscall.EFBIG) && !errors.Is(err, httpretry.ErrBusy) {
		return w.note(named, failureLasts)
	}
	return w.Refused(err)
}

// Refused is like Failed, for an error that does not prove that the store is broken, such as a write that may have been
// too large. The next probe tries a write, and decides whether the store works.
func (w *Watch) Refused(err error) error {
	named := w.Named(err)
	w.refused.Store(true)
	if named.Full {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.full = time.Now().Add(fullLasts)
	}
	return named
}

// LatelyFull reports whether the store has had no room for a write in the last minutes.
func (w *Watch) LatelyFull() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Now().Before(w.full)
}

func (w *Watch) note(trouble error, lasts time.Duration) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.trouble == nil {
		w.log.Error("the store does not work", "why", trouble)
	}
	w.trouble = trouble
	if until := time.Now().Add(lasts); until.After(w.until) {
		w.until = until
	}
	return trouble
}

// OfFiles calls Failed if err comes from a system call. It returns any other error unchanged.
func (w *Watch) OfFiles(err error) error {
	if _, ok := errors.AsType[syscall.Errno](err); ok && !cas.StoreFailed(err) {
		return w.Failed(err)
	}
	return err
}

// Bound returns the context for a call to the store. The context is cancelled, with a *cas.StoreError as its cause,
// when the store stops answering probes. So a transfer needs no timeout, and still cannot hang.
func (w *Watch) Bound(ctx context.Context) (_ context.Context, release func()) {
	w.mu.Lock()
	answers := w.answers
	w.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(answers, func() { cancel(context.Cause(answers)) })
	w.calls.Add(1)
	return ctx, sync.OnceFunc(func() { stop(); cancel(nil); w.calls.Add(-1) })
}

// Run probes the store until ctx ends. Only the first probe and the probes after a failure or refusal write, because
// services charge more for writes.
func (w *Watch) Run(ctx context.Context, store cas.Store) {
	for write := true; ; write = w.refused.Swap(false) || w.Trouble() != nil {
		w.probe(ctx, store, write)
		for probed, rests := time.Now(), true; rests; {
			if !retry.Pause(ctx, probeEvery) {
				return
			}
			rests = w.Idle != nil && w.Trouble() == nil && !w.refused.Load() && w.calls.Load() == 0 && time.Since(probed) < idleProbeEvery && w.Idle()
		}
	}
}

func (w *Watch) probe(ctx context.Context, store cas.Store, write bool) {
	content := []byte("gavel checks that this store works\n")
	bounded, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	began := time.Now()
	missing, err := store.Missing(bounded, []cas.Digest{cas.Of(content)})
	if err == nil && (write || len(missing) > 0) {
		err = store.Put(bounded, cas.Of(content), bytes.NewReader(content))
	}
	if ctx.Err() != nil {
		return
	}
	if !errors.Is(err, httpretry.ErrBusy) {
		w.busy = time.Time{}
	} else if w.busy = cmp.Or(w.busy, began); time.Since(w.busy) < busyLasts {
		w.refused.Store(true)
		return
	}
	silent := err != nil && time.Since(began) >= probeLimit
	if silent {
		err = errors.New("it has not answered for " + probeLimit.String())
	}
	if err != nil {
		err = w.note(w.Named(err), 0)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if silent {
		w.silence(err)
	} else if w.answers.Err() != nil {
		w.answers, w.silence = context.WithCancelCause(context.Background())
	}
	if err == nil && write && w.trouble != nil && !time.Now().Before(w.until) {
		w.trouble = nil
		w.log.Info("the store works again", "store", w.name)
	}
}
