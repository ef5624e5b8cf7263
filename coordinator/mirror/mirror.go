package mirror

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/health"
	"gavel/coordinator/members"
	"gavel/coordinator/quorumcall"
	"gavel/raftfsm/build"
)

// Local is this machine's copy of a store, the items of one kind. It must validate keys, because they come from other
// machines.
type Local interface {
	// Version returns an item's version, or 0 if it is absent. It records a use at the given time,
	// unless a later one is recorded.
	Version(key string, used time.Time) (uint64, error)
	// Open returns the data that a peer with version `from` needs to update its copy, or an error that wraps
	// cas.ErrNotFound. The result `size` is the data's length in bytes, or negative if the data depends on `from`.
	Open(ctx context.Context, key string, from uint64) (content io.ReadCloser, size int64, err error)
	// Put stores data that Open returned on another machine. It never lowers a version.
	Put(ctx context.Context, items []Item) error
	// List calls visit for every item, until visit fails.
	List(ctx context.Context, visit func(Stamp) error) error
}

// Estimator is an optional interface of a Local whose Version method is too slow to call for every item of a comparison.
type Estimator interface {
	// Estimate returns the version that List reports for an item. That version is usually, but not always, the true one.
	Estimate(key string) uint64
}

// Item is one item's data from another machine, as passed to Local.Put.
type Item struct {
	Key     string
	From    uint64 // the version that was passed to Open
	Content io.Reader
}

// Stamp is an item's key, version and time of last use.
type Stamp struct {
	Key     string
	Version uint64
	Used    time.Time // zero in a store that is not swept
}

// Config configures New.
type Config struct {
	Members *members.Set
	// Disk tracks the health of this machine's disk. The mirror reports file errors to it.
	Disk *health.Watch
	// Service is the health of the external service that stores the blobs. It is nil if the blobs are mirrored.
	Service *health.Watch
	// Place says where the blobs are stored. All coordinators must have the same Place.
	Place string
	Log   *slog.Logger
}

// Mirror keeps one coordinator's stores in sync with those of its peers. It is safe for concurrent use.
type Mirror struct {
	// Wanted, unless nil, limits which missing items this machine copies when it compares its store with a peer's. It gets
	// the name of a Store, such as "blobs", and returns a filter for the items. It is called again for each batch of items.
	// An item that somebody reads is copied regardless of the filter. Set Wanted before the first comparison.
	Wanted func(store string) func(Stamp) bool
	// Retain, unless nil, returns the current retention time of a store's unused items. It overrides the time that was
	// passed to Add. Set it before the first comparison.
	Retain func(store string) time.Duration
	// Choose limits what this machine copies from its peers, for data that may not fit on its disk. A key is the name of a
	// Store, which is one type of mirrored item, such as blobs. The value is a function that returns a filter for the items
	// to copy, or nil to copy nothing. To decide, that function may call `lacking`, which lists the items that this machine
	// does not have. Set Choose before the mirror first compares its items with a peer's.
	Choose map[string]func(ctx context.Context, lacking func(visit func(Stamp))) func(Stamp) bool
	// Evidence, unless nil, reports whether an item is needed for proofs. When this machine compares its store with a
	// peer's, it copies such an item however old the item is, and even if space is short.
	Evidence func(store, key string) bool

	config  Config
	life    context.Context // cancelled by Close
	end     context.CancelFunc
	missed  chan struct{} // signalled when a comparison is due, as after a missed write
	copying chan struct{} // a lock that allows one comparison at a time, so that nothing is copied twice

	grants *Store // nil unless Grants was called
	// carrier returns the store whose calls also carry the grants, or nil. It is set by Blobs.CarryGrants.
	carrier func() *Store

	loss atomic.Int32 // whether this store has lost items; one of the constants `whole`, `partial` and `emptied`

	mu       sync.Mutex // guards the fields below
	stores   []*Store
	peers    map[build.ID]*peerState
	reading  map[string]chan struct{} // large items that are being copied here; a channel is closed when its copy ends
	compared <-chan struct{}          // the value of Members.Changed when the last complete comparison began
}

type peerState struct {
	answers     bool   // the peer answered the last check
	away        bool   // the peer did not answer the last check; both flags are false before the first check
	hasAnswered bool   // it has answered a check since this node started
	trouble     string // the problem that the peer last reported
	late        int    // the number of background writes to the peer
	missed      bool   // the peer missed a write, and has not been told yet
}

// New returns a Mirror that mirrors nothing yet. Add each Store (a type of item, such as blobs or logs) before calling
// Register and Run.
func New(c Config) *Mirror {
	m := &Mirror{
		config: c, missed: make(chan struct{}, 1), copying: make(chan struct{}, 1),
		peers: map[build.ID]*peerState{}, reading: map[string]chan struct{}{}, carrier: func() *Store { return nil },
	}
	m.life, m.end = context.WithCancel(context.Background())
	return m
}

// Close cancels the background writes to slow peers.
func (m *Mirror) Close() error {
	m.end()
	return nil
}

// Store is one kind of mirrored item, such as blobs or logs, across all coordinators.
type Store struct {
	// Apart gives each write a call of its own, for items that a peer refuses or syncs one by one. Set it before the
	// first write.
	Apart bool

	mirror *Mirror
	name   string
	local  Local
	retain time.Duration
	links  *links // nil unless Blobs.Beside was called
	uses   *uses  // nil unless ShareUses was called

	confirmed recentKeys // the items that a majority has stored and marked as used
	taken     recentKeys // the items that a peer has sent to all, and that this machine has synced
	takes     cas.Merger[*gavelv1.MirrorItem, quorumcall.Roster]
	haves     cas.Merger[string, *quorumcall.Round[[]uint64]]
}

// Add starts to mirror a store. retain is how long its unused items are kept; 0 means forever.
func (m *Mirror) Add(name string, local Local, retain time.Duration) *Store {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &Store{mirror: m, name: name, local: local, retain: retain}
	s.takes.MaxItems, s.takes.MaxBytes, s.takes.Run = maxKeys, batchBytes, s.offerItems
	s.haves.MaxItems, s.haves.Run = maxKeys, s.haveByMajority
	m.stores = append(m.stores, s)
	return s
}

// retained returns how long unused items are kept; 0 means forever.
func (s *Store) retained() time.Duration {
	if s.mirror.Retain != nil {
		return s.mirror.Retain(s.name)
	}
	return s.retain
}

func (m *Mirror) allStores() []*Store {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stores
}

func (m *Mirror) peer(id build.ID, use func(*peerState)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.peers[id] == nil {
		m.peers[id] = new(peerState)
	}
	use(m.peers[id])
}

// wrapLocalError adds the store's name to an error if the error comes from this machine's files.
func (s *Store) wrapLocalError(err error) error { return s.mirror.config.Disk.OfFiles(err) }

// Failed converts an error of this machine's files to a *cas.StoreError, which makes clients try another coordinator.
// It returns nil for any other error, and if s is nil.
func (s *Store) Failed(err error) error {
	if s != nil {
		if err = s.wrapLocalError(err); cas.StoreFailed(err) {
			return err
		}
	}
	return nil
}

// versions returns this machine's versions of the items, and marks the items as used.
func (s *Store) versions(keys []string) (out []uint64, err error) {
	out = make([]uint64, len(keys))
	now := time.Now()
	for i, key := range keys {
		if out[i], err = s.local.Version(key, now); err != nil {
			return nil, s.wrapLocalError(err)
		}
	}
	return out, nil
}
