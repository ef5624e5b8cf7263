// Package receivedresults records which results each account has received, for gavel confirm. An account's own builds are in
// the farm state and the transparency log. Cache hits and results served before their verdict are in neither, so each
// coordinator records those that it served in a database, the Book. The answers of each Bazel invocation are also
// copied to a majority of the coordinators. The package judges no result. It returns an error whenever a list might be
// incomplete.
package receivedresults

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"gavel/coordinator/farmclock"
	"gavel/internal/base/uptimehistory"
	"gavel/raftfsm/build"
)

const (
	// keptMillis is how long a record of an answer is kept.
	keptMillis = 30 * 24 * hourMillis
	hourMillis = 3_600_000
	// slackMillis is how much older than a new cache hit the stored record of that build may be, without the record being
	// written again. So the many hits on one shift (a build of many short actions) need only one write.
	slackMillis = 1000
	// lockTimeout is how long to wait for another process to close the book.
	lockTimeout = time.Second
)

// How is a set of flags that describe how an account received a build's result. The values are stored on disk.
type How uint8

const (
	// Cached marks a result that came from the action cache.
	Cached How = 1 << iota
	// Unconfirmed marks a hit whose result no other machine has confirmed.
	Unconfirmed
	// Early marks a builder's result that was served before the verdict.
	Early
	// Withheld marks a result that was not passed on to the account's client, because another worker got a different
	// result.
	Withheld
)

// bucketGiven records which builds' results each account has received, hour by hour.
//
// A key is the concatenation of an hour, an account and a build id. The value begins with the last wall time in that
// hour at which the account got the result. Then come the flags of type How, and the indexes of the build's actions
// that were cache hits. Numbers have 8 bytes, big-endian.
//
// The bucket's bbolt sequence number holds the time before which all records have been deleted.
var bucketGiven = []byte("given")

// bucketBegun records since when this coordinator has kept records of the results that it serves. The bucket has no
// keys. Its bbolt sequence number holds that wall time in milliseconds. The number is 0 if the coordinator has kept the
// records since its very first start.
var bucketBegun = []byte("begun")

type key [8 + 32 + 32]byte

type record struct {
	millis int64
	how    How
	rows   [build.MaxRows/8 + 1]byte // a bit for each row plus 1; records of releases have none
}

// merge returns the union of two records, with the later of their times.
func (r record) merge(o record) record {
	for i, bits := range o.rows {
		r.rows[i] |= bits
	}
	return record{max(r.millis, o.millis), r.how | o.how, r.rows}
}

func decode(raw []byte) (r record, ok bool) {
	if len(raw) < 9 || len(raw) > 9+len(r.rows) {
		return r, false
	}
	copy(r.rows[:], raw[9:])
	return record{int64(binary.BigEndian.Uint64(raw)), How(raw[8]), r.rows}, true
}

func hourOf(wallMillis int64) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(max(0, wallMillis)/hourMillis))
}

// Book is a coordinator's database of the cache hits that it served, and of the results that it served before their
// verdict.
type Book struct {
	Synced func()               // unless nil, it is called after each flush that writes; set it before the first use
	Uptime *uptimehistory.Clock // set it before the first use too
	Clock  *farmclock.Clock     // likewise

	invocations invocations

	db      *bbolt.DB
	begun   time.Time  // see bucketBegun
	writing sync.Mutex // held by flush, so that all who wait share the next write

	mu      sync.Mutex // guards what follows
	pending map[key]record
	entries map[uint64]*entry // pending too; nil deletes one
	uploads map[key][]byte    // pending too; see bucketUploads
	rows    map[rowKey]int64  // pending too; see bucketRows
	later   *time.Timer       // calls flush; nil unless it runs
	provisional
}

// Open opens the database at path, and creates it if necessary. ranBefore is true if the coordinator may already have
// served results, which a new database would not list.
func Open(path string, ranBefore bool) (*Book, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout, NoFreelistSync: true})
	if err != nil {
		return nil, fmt.Errorf("opening the record of answers %s: %w", path, err)
	}
	b := &Book{db: db, pending: map[key]record{}, entries: map[uint64]*entry{}, uploads: map[key][]byte{}, rows: map[rowKey]int64{}}
	err = db.Update(func(tx *bbolt.Tx) error {
		lacks := ranBefore && tx.Bucket(bucketGiven) == nil
		_, err := tx.CreateBucketIfNotExists(bucketGiven)
		begun, failed := tx.CreateBucketIfNotExists(bucketBegun)
		_, alsoFailed := tx.CreateBucketIfNotExists(bucketUploads)
		_, rowsFailed := tx.CreateBucketIfNotExists(bucketRows)
		if err = errors.Join(err, failed, alsoFailed, rowsFailed); err != nil {
			return err
		}
		if lacks {
			err = begun.SetSequence(uint64(time.Now().UnixMilli()))
		}
		if at := begun.Sequence(); at > 0 {
			b.begun = time.UnixMilli(int64(at))
		}
		return errors.Join(err, b.read(tx), b.invocations.open(tx, b.synced))
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("preparing the record of answers %s: %w", path, err), db.Close())
	}
	return b, nil
}

// Covers reports whether the book has recorded everything that its coordinator served during the last `window`.
func (b *Book) Covers(window time.Duration) bool {
	return b.begun.IsZero() || time.Since(b.begun) >= window
}

// Close writes the pending records and closes the file.
func (b *Book) Close() error { return errors.Join(b.flush(), b.invocations.close(), b.db.Close()) }

func (b *Book) synced() {
	if b.Synced != nil {
		b.Synced()
	}
}

// Note records that an account receives a build's result. For a result that no other machine has confirmed, the record
// is on disk when Note returns. The record of a confirmed result matters only if a challenge withdraws the result. So
// it is written within a second, and a crash may lose it.
func (b *Book) Note(account, of build.ID, how How, wallMillis int64) error {
	if how != Cached && b.has(keyOf(account, of, wallMillis), record{millis: wallMillis, how: how}) {
		return nil
	}
	b.mu.Lock()
	b.add(account, of, how, wallMillis)
	b.mu.Unlock()
	if how == Cached {
		return nil
	}
	return b.flush()
}

func keyOf(account, of build.ID, wallMillis int64) key {
	return key(bytes.Join([][]byte{hourOf(wallMillis), account[:], of[:]}, nil))
}

// add queues a record for the next write. The caller must hold b.mu.
func (b *Book) add(account, of build.ID, how How, wallMillis int64) {
	k := keyOf(account, of, wallMillis)
	b.pending[k] = b.pending[k].merge(record{millis: wallMillis, how: how})
	b.flushSoon()
}

// flushSoon schedules a write of the pending records within a second. The caller must hold b.mu.
func (b *Book) flushSoon() {
	if b.later == nil {
		b.later = time.AfterFunc(time.Second, func() { _ = b.flush() }) // what it cannot write stays pending
	}
}

// has reports whether the stored record under k already has r's flags and a recent enough time, so that r need not be
// written.
func (b *Book) has(k key, r record) (has bool) {
	err := b.db.View(func(tx *bbolt.Tx) error {
		old, ok := decode(tx.Bucket(bucketGiven).Get(k[:]))
		has = ok && old.how&r.how == r.how && r.millis <= old.millis+slackMillis
		return nil
	})
	return has && err == nil
}

// flush writes all pending records, and drops old ones.
func (b *Book) flush() error {
	b.writing.Lock()
	defer b.writing.Unlock()
	b.mu.Lock()
	all, entries, uploads, rows := b.pending, b.entries, b.uploads, b.rows
	b.pending, b.entries, b.uploads, b.rows = map[key]record{}, map[uint64]*entry{}, map[key][]byte{}, map[rowKey]int64{}
	if b.later != nil {
		b.later.Stop()
		b.later = nil
	}
	b.mu.Unlock()
	if len(all)+len(entries)+len(uploads)+len(rows) == 0 {
		return nil
	}
	age := b.Uptime.Age(keptMillis * time.Millisecond).Milliseconds()
	err := b.db.Update(func(tx *bbolt.Tx) error {
		return errors.Join(put(tx.Bucket(bucketGiven), all, age), writeEntries(tx, entries), putUploads(tx.Bucket(bucketUploads), uploads, age), putRows(tx.Bucket(bucketRows), rows))
	})
	b.synced()
	if err == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for k, r := range all {
		b.pending[k] = b.pending[k].merge(r)
	}
	maps.Copy(entries, b.entries) // the newer ones count
	maps.Copy(uploads, b.uploads)
	maps.Copy(rows, b.rows)
	b.entries, b.uploads, b.rows = entries, uploads, rows
	return fmt.Errorf("recording answers: %w", err)
}

func put(given *bbolt.Bucket, all map[key]record, ageMillis int64) error {
	var now int64
	for k, r := range all {
		old, _ := decode(given.Get(k[:]))
		r, now = r.merge(old), max(now, r.millis)
		raw := append(binary.BigEndian.AppendUint64(nil, uint64(r.millis)), byte(r.how))
		if err := given.Put(k[:], append(raw, bytes.TrimRight(r.rows[:], "\x00")...)); err != nil {
			return err
		}
	}
	return dropOld(given, now-ageMillis)
}

// dropOld deletes a bucket's records from before the given wall time. Each value must start with the record's own wall
// time.
func dropOld(from *bbolt.Bucket, before int64) error {
	kept, c := hourOf(before), from.Cursor()
	for k, v := c.First(); k != nil && bytes.Compare(k, kept) < 0; k, v = c.First() {
		var millis uint64
		if len(v) >= 8 {
			millis = binary.BigEndian.Uint64(v)
		}
		if err := errors.Join(from.SetSequence(max(from.Sequence(), millis+slackMillis+1)), c.Delete()); err != nil {
			return err
		}
	}
	return nil
}

// errForgotten means that some records in the requested period have already been deleted.
var errForgotten = errors.New("answers are recorded for only 30 days: give a shorter --since")

// Since returns the builds whose results an account has received since the given wall time.
func (b *Book) Since(account build.ID, wallMillis int64) (map[build.ID]How, error) {
	out := map[build.ID]How{}
	return out, b.scan(account, wallMillis, func(id build.ID, r record) { out[id] |= r.how })
}

// scan visits the records of an account since a wall time.
func (b *Book) scan(account build.ID, wallMillis int64, visit func(build.ID, record)) error {
	if err := b.flush(); err != nil {
		return err
	}
	return b.db.View(func(tx *bbolt.Tx) error {
		given := tx.Bucket(bucketGiven)
		if max(0, wallMillis) < int64(given.Sequence()) {
			return errForgotten
		}
		c := given.Cursor()
		for k, v := c.Seek(hourOf(wallMillis)); k != nil; k, v = c.Next() {
			r, ok := decode(v)
			if !ok || len(k) != len(key{}) {
				return fmt.Errorf("answer record %x is damaged", k)
			}
			if build.ID(k[8:40]) == account && r.millis+slackMillis >= wallMillis {
				visit(build.ID(k[40:]), r)
			}
		}
		return nil
	})
}

// CopyTo writes the book as it is now to a file, without the records of invocations.
func (b *Book) CopyTo(path string) error {
	if err := b.flush(); err != nil {
		return err
	}
	if err := b.db.View(func(tx *bbolt.Tx) error { return tx.CopyFile(path, 0o600) }); err != nil {
		return err
	}
	return dropInvocations(path)
}
