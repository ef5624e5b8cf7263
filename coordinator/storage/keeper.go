package storage

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gavel/coordinator/members"
	"gavel/internal/base/durable"
	"gavel/internal/base/machinefault"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A Keeper tracks the farm's retention periods: how long blobs, proofs and logs are kept. It deletes nothing. Under
// build.RuleRetention it copies the periods from the farm state. Under older rules, each coordinator merges the other
// coordinators' settings into a record of its own. The record is stored in the store's database, so it is available
// after a start or a restore before Raft runs. A copy in a file survives the loss of the database.

// rowKey is the only key of kv.Retention. The row's content is a build.Retention, and its time is Periods.Shortened.
var rowKey = []byte("farm")

// Keeper holds one coordinator's view of the farm's retention periods. It is safe for concurrent use.
type Keeper struct {
	self    build.ID
	keys    build.Periods
	members func() []members.Member // with this coordinator
	now     atomic.Pointer[Periods]

	mu        sync.Mutex // guards what follows
	table     *rows.Table
	file      string
	record    build.Retention
	shortened time.Time
	saved     []byte
}

// NewKeeper returns a Keeper that knows only this coordinator's own retention settings. Call Load next.
func NewKeeper(self build.ID, keys build.Periods, members func() []members.Member) *Keeper {
	k := &Keeper{self: self, keys: keys, members: members}
	k.now.Store(new(periodsOf(keys, false)))
	return k
}

// Now returns the retention periods that currently apply.
func (k *Keeper) Now() Periods { return *k.now.Load() }

// Load reads the farm's retention periods from the database, or else from their copy in a file.
//
// If neither exists, what this coordinator asks the farm to keep depends on `newcomer`. A new coordinator asks only for
// the periods in its configuration. An older coordinator also asks for the default of each period that its
// configuration omits, because it has been applying those defaults so far.
func (k *Keeper) Load(db *kv.DB, file string, newcomer bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.table, k.file = rows.New(db, kv.Retention), file
	row, err := k.table.Get(rowKey)
	copied, unread := os.ReadFile(file)
	switch {
	case row != nil:
		k.shortened, err = row.Time, wire.Decode(row.Content, &k.record)
		if bytes.Equal(copied, withSum(row.Content)) {
			k.saved = row.Content
		}
	case err == nil && machinefault.Is(unread):
		return fmt.Errorf("reading the copy of the farm's retention: %w", unread)
	case err == nil && !errors.Is(unread, fs.ErrNotExist):
		raw := copied[:max(0, len(copied)-sha256.Size)]
		if !bytes.Equal(copied, withSum(raw)) || wire.Decode(raw, &k.record) != nil {
			return fmt.Errorf("the store's engine lacks the farm's retention, and its copy %s is damaged. Set all four periods in the configuration, and delete that file", file)
		}
		k.shortened = time.Now() // only the engine knew it
	case !newcomer:
		for i, key := range k.keys {
			k.record.InForce[i] = cmp.Or(key, defaults[i])
		}
	}
	if err != nil {
		return fmt.Errorf("reading the farm's retention from the store's engine: %w", err)
	}
	_ = k.apply(k.record, nil) // a full disk must not stop the start, and Follow and Hear save it later
	return nil
}

// withSum returns the content of the file: a record and its SHA-256.
func withSum(raw []byte) []byte {
	sum := sha256.Sum256(raw)
	return slices.Concat(raw, sum[:])
}

// Record returns this coordinator's encoded retention record, which other coordinators pass to Hear.
func (k *Keeper) Record() []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	return wire.Encode(&k.record)
}

// Hear merges the retention records of other coordinators. It is used under rules whose farm state has no retention
// record. A coordinator of an earlier release sends no record, so its settings stay unknown.
func (k *Keeper) Hear(records map[build.ID][]byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	newest, said := k.record, map[build.ID]*build.Retain{}
	for id, raw := range records {
		var r build.Retention
		err := wire.Decode(raw, &r)
		if keys, stated := r.KeysOf(id); err == nil && stated {
			said[id] = (&build.Retain{Keys: keys, Kept: r.InForce})
			if r.Changes > newest.Changes {
				newest = r
			}
		}
	}
	return k.apply(newest, said)
}

// Follow adopts `agreed`, the retention periods in the farm state. That record also lists the periods that each
// coordinator has configured. If this coordinator's entry is missing or out of date, Follow adopts nothing, and returns
// the command that updates the entry.
func (k *Keeper) Follow(agreed build.Retention) (*build.Retain, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if keys, stated := agreed.KeysOf(k.self); !stated || keys != k.keys {
		return &build.Retain{Keys: k.keys, Kept: k.record.InForce}, nil
	}
	// After a switch of rules the members state their keys one by one. Until then their earlier words count.
	said := map[build.ID]*build.Retain{}
	for _, m := range k.members() {
		if _, stated := agreed.KeysOf(m.ID); stated {
			continue
		}
		if keys, heard := k.record.KeysOf(m.ID); heard {
			said[m.ID] = &build.Retain{Keys: keys, Kept: k.record.InForce}
		}
	}
	return nil, k.apply(agreed, said)
}

// apply adds this coordinator's settings and those in `said` to the record r, and then makes r the current record and
// saves it. The caller must hold k.mu.
func (k *Keeper) apply(r build.Retention, said map[build.ID]*build.Retain) error {
	all := k.members()
	stays := func(id build.ID) bool {
		return id == k.self || slices.ContainsFunc(all, func(m members.Member) bool { return m.ID == id && m.Standing != members.Leaving })
	}
	r.State(k.self, &build.Retain{Keys: k.keys, Kept: k.record.InForce}, stays)
	for _, m := range all {
		if said[m.ID] != nil && stays(m.ID) {
			r.State(m.ID, said[m.ID], stays)
		}
	}
	if cmp.Or(r.InForce[0], forever) < cmp.Or(k.record.InForce[0], forever) {
		k.shortened = time.Now()
	}
	k.record = r
	p := periodsOf(r.InForce, !slices.ContainsFunc(all, func(m members.Member) bool {
		_, stated := r.KeysOf(m.ID)
		return !stated && m.Standing == members.Counting
	}))
	p.Shortened = k.shortened
	k.now.Store(&p)
	raw := wire.Encode(&r)
	if bytes.Equal(raw, k.saved) {
		return nil
	}
	if err := cmp.Or(durable.File{}.Write(k.file, withSum(raw)), k.table.Put(rows.Row{Key: rowKey, Content: raw, Time: k.shortened}), k.table.Sync()); err != nil {
		return fmt.Errorf("saving the farm's retention: %w", err)
	}
	k.saved = raw
	return nil
}
