// Package workerlosses records each worker's most recent losses with their reasons, and how much of its available credits
// it has earned. The farm state has neither. The package follows the Raft entries that this coordinator applies, and
// advises a worker that alone fails at a limit to rest. It changes no farm state. A coordinator that skipped
// entries by loading a snapshot may know fewer losses than its peers.
package workerlosses

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/internal/base/durable"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const (
	// maxLosses is how many losses are kept per worker. That suffices for a worker that is offline: it gets no new work, so
	// it can only lose money in the builds that it already had.
	maxLosses = 128
	// saveEvery is how often earnings are saved. A loss is saved at once.
	saveEvery = 30 * time.Second
	// neededLasts is how long the stake that a pool needs is cached, because computing it visits every worker.
	neededLasts = time.Second
)

// Book stores the losses and earnings of workers. It is safe for concurrent use. The zero Book is empty and is never saved.
type Book struct {
	path string
	lost chan struct{} // signals Run

	mu      sync.Mutex
	saved   saved
	changed bool
	sweepAt int                       // at so many records, those of workers that have left are removed
	needed  map[string]escrow.Credits // by pool
	asOf    time.Time                 // of needed
}

// saved is the content of the file.
type saved struct {
	Index    uint64 // of the last entry that is counted; Raft applies some entries again after a restart
	Recovery build.ID
	Workers  map[string]*account // by id, in hex
}

type account struct {
	Available, Earnings escrow.Credits
	Losses              []*gavelv1.Loss
	Rest                *rest `json:",omitempty"` // replaced, and never changed
}

func keyOf(worker build.ID) string { return hex.EncodeToString(worker[:]) }

// Open reads a Book from its file. It starts with an empty Book if the file is missing or damaged.
func Open(path string, log *slog.Logger) *Book {
	b := &Book{path: path, lost: make(chan struct{}, 1)}
	raw, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(raw, &b.saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("workers are not told the reasons of their earlier losses", "file", path, "error", err)
		b.saved = saved{}
	}
	maps.DeleteFunc(b.saved.Workers, func(_ string, a *account) bool { return a == nil })
	return b
}

// Run saves the book until ctx ends, and then once more.
func (b *Book) Run(ctx context.Context, log *slog.Logger) {
	for last := false; !last; {
		last = !retry.PauseOr(ctx, saveEvery, b.lost)
		if err := b.save(); err != nil {
			log.Warn("the losses of workers are not saved", "file", b.path, "error", err)
		}
	}
}

func (b *Book) save() error {
	b.mu.Lock()
	if !b.changed {
		b.mu.Unlock()
		return nil
	}
	now := b.saved
	now.Workers, b.changed = maps.Clone(now.Workers), false
	b.mu.Unlock()
	raw, err := json.Marshal(&now) // without the lock, for which Apply waits
	if err == nil {
		err = durable.File{Temp: ".standing-*"}.Write(b.path, raw)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.changed = b.changed || err != nil
	return err
}

// Observe records the earnings and losses in an applied Raft entry. st is the state after that entry.
func (b *Book) Observe(st *raftfsm.State, a *raftfsm.Applied) {
	if len(a.Bookings)+len(a.Debts) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if recovery := st.Rosters().RecoveryID(st.Cluster()); recovery != b.saved.Recovery {
		b.saved = saved{Recovery: recovery}
	}
	if a.Index <= b.saved.Index {
		return
	}
	b.saved.Index = a.Index
	for worker, earned := range earnings(st, a) {
		now, _ := st.Ledger().Account(worker)
		own := b.account(st, worker)
		spent := max(0, own.Available+earned-now.Available) // earnings leave first, so no other credits count as earned
		own.Available, own.Earnings = now.Available, min(max(0, own.Earnings+earned-spent), now.Available)
	}
	for worker, lost := range losses(st, a) {
		own := b.account(st, worker)
		own.Losses = append(own.Losses, lost...)
		own.Losses = own.Losses[max(0, len(own.Losses)-maxLosses):]
		retry.Wake(b.lost)
	}
	b.beginRests(st, a)
}

// account returns a worker's record for the caller to modify. The record is a copy that replaces the old one, because
// save may be reading the old one.
func (b *Book) account(st *raftfsm.State, worker build.ID) *account {
	if b.saved.Workers == nil {
		b.saved.Workers = map[string]*account{}
	}
	if len(b.saved.Workers) > b.sweepAt {
		maps.DeleteFunc(b.saved.Workers, func(key string, _ *account) bool {
			var id build.ID
			raw, _ := hex.DecodeString(key) // a damaged key is no worker's
			copy(id[:], raw)
			_, present := st.Worker(id)
			return !present
		})
		b.sweepAt = 2 * len(b.saved.Workers)
	}
	key, own := keyOf(worker), new(account)
	if old := b.saved.Workers[key]; old != nil {
		*own = *old
	}
	b.saved.Workers[key], b.changed = own, true
	return own
}

// Of returns a worker's stake and earnings, and its losses after the Raft index `after`. It returns nil if the account
// is not a worker.
func (b *Book) Of(st *raftfsm.State, worker build.ID, after uint64) *gavelv1.Standing {
	w, ok := st.Worker(worker)
	if !ok {
		return nil
	}
	recovery := st.Rosters().RecoveryID(st.Cluster())
	unbonding, _ := st.Unbonding(worker)
	out := &gavelv1.Standing{
		Index: st.Index(), Recovery: recovery[:], Stake: int64(st.WholeStake(worker)), StakeNeeded: int64(b.Needed(st, w)), Withdrawing: unbonding > 0,
	}
	out.Rest = b.Rest(st, worker, time.Now())
	out.Rests = st.Rests(worker)
	_, by := st.PenaltyPoints(worker)
	if st.Suspended(worker) {
		out.SuspendedBy = by[:]
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if own := b.saved.Workers[keyOf(worker)]; own != nil && b.saved.Recovery == recovery {
		now, _ := st.Ledger().Account(worker)
		out.Earnings = int64(min(own.Earnings, now.Available))
		for _, l := range own.Losses {
			if l.GetIndex() > after && l.GetIndex() <= out.Index { // after a restart the book is ahead of the state
				out.Losses = append(out.Losses, l)
			}
		}
	}
	return out
}

// Slashes returns the slashes among a worker's newest losses, oldest first.
func (b *Book) Slashes(st *raftfsm.State, worker build.ID) []*gavelv1.Loss {
	return slices.DeleteFunc(b.Of(st, worker, 0).GetLosses(), func(l *gavelv1.Loss) bool { return l.GetKind() != kindSlash })
}

// Convicted returns the worker that was slashed for the result with this manifest, if that loss is still recorded.
func (b *Book) Convicted(manifest [32]byte) (worker build.ID, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, own := range b.saved.Workers {
		if slices.ContainsFunc(own.Losses, func(l *gavelv1.Loss) bool { return bytes.Equal(l.GetManifest(), manifest[:]) }) {
			raw, _ := hex.DecodeString(key) // a damaged key is no worker's
			copy(worker[:], raw)
			return worker, true
		}
	}
	return worker, false
}

// Needed returns the stake that an ordinary build needs in a worker's own pool (see poolhealth.OrdinaryTerms).
func (b *Book) Needed(st *raftfsm.State, w *build.Worker) escrow.Credits {
	pool, ok := st.Pool(w.Pool)
	if !ok || pool.Lane == build.LaneHouse {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.asOf) > neededLasts {
		b.needed, b.asOf = map[string]escrow.Credits{}, time.Now()
	}
	if b.needed[pool.Name] == 0 {
		b.needed[pool.Name] = 1 // a pool with prices takes no worker without any stake
		if t, err := poolhealth.OrdinaryTerms(st, pool); err == nil {
			b.needed[pool.Name] = max(1, st.StakeFor(pool, t))
		}
	}
	return b.needed[pool.Name]
}
