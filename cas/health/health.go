// Package health knows whether a store works. It learns of failures from the store's users and
// from a probe of its own, and never repairs anything. After a failure the store counts as working
// only when it has taken a write again. A refused blob is no failure, because its sender chooses it.
package health

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"regexp"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"gavel/cas"
	"gavel/internal/base/httpretry"
	"gavel/internal/base/retry"
)

const (
	// probeEvery is the pause between probes, and probeLimit how long one may take. Together they
	// are far below the minute that a worker has to spare for its transfers.
	probeEvery = 2 * time.Second
	probeLimit = 10 * time.Second
	// idleProbeEvery is the pause between probes while nobody needs the store.
	idleProbeEvery = time.Minute
	// failureLasts is for how long a failed call counts although probes succeed: longer than the
	// pause of a client between two attempts.
	failureLasts = 4 * time.Second
	// busyLasts is for how long a store may tell every probe to slow down and still count as working.
	busyLasts = 20 * time.Second
	// fullLasts is for how long LatelyFull is true after a refusal.
	fullLasts = 5 * time.Minute
)

// ErrFull is wrapped by errors of a service that has no room.
var ErrFull = errors.New("no room")

// Watch is the health of one store. It is safe for concurrent use.
type Watch struct {
	// Idle, unless nil, reports whether nothing depends on the store now. A store that works and has no call is then
	// probed seldom, because services bill each request. Set it before Run.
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

// New returns the watch of a store that works. name follows the words "the store" in messages.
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

// hashes are left out of failures, because every account can read why a store does not work.
var hashes = regexp.MustCompile(`[0-9a-f]{64}([/-][0-9]+\b)?`)

// Named returns a failure as one of this store, without noting it.
func (w *Watch) Named(err error) *cas.StoreError {
	full := errors.Is(err, ErrFull) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	return &cas.StoreError{Store: w.name, Full: full, Why: hashes.ReplaceAllString(err.Error(), "…")}
}

// Failed notes a failure of the store, and returns it with the store's name. A lack of room and "slow down" go to Refused.
func (w *Watch) Failed(err error) error {
	if named := w.Named(err); !named.Full && !errors.Is(err, syscall.EFBIG) && !errors.Is(err, httpretry.ErrBusy) {
		return w.note(named, failureLasts)
	}
	return w.Refused(err)
}

// Refused is Failed for a write that may have failed because of its size, or another call that says little about the store.
// The next probe writes, and decides whether the store works.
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

// OfFiles is Failed for an error of a system call. It returns any other error as it is.
func (w *Watch) OfFiles(err error) error {
	if _, ok := errors.AsType[syscall.Errno](err); ok && !cas.StoreFailed(err) {
		return w.Failed(err)
	}
	return err
}

// Bound returns the context for a call of the store. It ends, with a *cas.StoreError as its cause,
// when the store stops answering probes. So a transfer may take any time, but does not hang.
func (w *Watch) Bound(ctx context.Context) (_ context.Context, release func()) {
	w.mu.Lock()
	answers := w.answers
	w.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(answers, func() { cancel(context.Cause(answers)) })
	w.calls.Add(1)
	return ctx, sync.OnceFunc(func() { stop(); cancel(nil); w.calls.Add(-1) })
}

// Run probes the store until ctx ends. It writes only at first and after a failure or refusal, because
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
