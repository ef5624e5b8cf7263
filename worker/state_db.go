package worker

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

type bucket string

const (
	bucketBids      bucket = "bids"      // by auction
	bucketAsks      bucket = "asks"      // by pool and epoch
	bucketFinished  bucket = "finished"  // results that bids offered, by auction
	bucketAttempts  bucket = "attempts"  // by assignment
	bucketDurations bucket = "durations" // by action, or platform
	bucketOwed      bucket = "owed"      // the stake to deposit, under one key
	bucketTools     bucket = "tools"     // when the machine's tools changed, under one key
	bucketStanding  bucket = "standing"  // the losses that are logged and the last slash, by farm and account
)

// stateDBName is the state database's file in the worker's directory.
const stateDBName = "journal.db"

// records is the worker's durable store.
type records interface {
	// Put stores r under key and replaces an earlier record. If Put returns nil, the record
	// survives a crash of the machine. If Put fails, the record may or may not be stored.
	Put(s bucket, key build.ID, r wire.Record) error
	// PutAll is like Put, for any number of records in one write.
	PutAll(s bucket, rs map[build.ID]wire.Record) error
	// Get fills r and returns whether there was a record.
	Get(s bucket, key build.ID, r wire.Record) (bool, error)
	// Delete removes records. Missing ones are ignored.
	Delete(s bucket, keys ...build.ID) error
	// Each calls fn for every key with its encoded record, in order of keys, and stops at
	// the first error.
	Each(s bucket, fn func(key build.ID, raw []byte) error) error
}

// bidRecord is a bid with the data needed to open it later.
type bidRecord struct {
	Build        build.ID
	Price        escrow.Credits
	FinishMillis int64
	Nonce        build.ID
	WallMillis   int64 // when the record was written; old records are deleted
}

func (r *bidRecord) Code(c *wire.Coder) {
	c.Bytes32(&r.Build)
	r.Price.Code(c)
	c.I64(&r.FinishMillis)
	c.Bytes32(&r.Nonce)
	c.I64(&r.WallMillis)
}

// attemptRecord describes an assignment's finished build. It has the data needed to send the
// same commitment again and to upload the outputs.
type attemptRecord struct {
	Build      build.ID
	Action     build.ID
	Builder    bool
	Class      string // the class in the statement; empty in records of data format 9 and older
	Commitment build.ID
	Lodged     []byte
	LeftOut    build.RowPlan // as sent in the commit command
	Opening    build.Opening
	// LeaseMillis is the assignment's heartbeat timeout. The upload has the same
	// timeout.
	LeaseMillis int64
	WallMillis  int64
	DiskBytes   int64 // of the kept result and this record; 0 in records of data format 11 and older
}

// The flags of an attemptRecord.
const (
	flagBuilder = 1 << iota
	flagClass   // the encoding includes Class
	flagLeftOut // the encoding includes LeftOut
	flagDisk    // the encoding includes DiskBytes
)

func (r *attemptRecord) Code(c *wire.Coder) {
	c.Bytes32(&r.Build)
	c.Bytes32(&r.Action)
	var flags uint8
	if r.Builder {
		flags |= flagBuilder
	}
	if r.Class != "" {
		flags |= flagClass
	}
	if r.LeftOut != "" {
		flags |= flagLeftOut
	}
	if r.DiskBytes != 0 {
		flags |= flagDisk
	}
	c.U8(&flags)
	if flags&flagDisk != 0 {
		c.I64(&r.DiskBytes)
	}
	if flags&flagClass != 0 {
		c.String(&r.Class, build.MaxClassBytes)
	}
	if flags&flagLeftOut != 0 {
		r.LeftOut.Code(c)
	}
	if flags > flagBuilder|flagClass|flagLeftOut|flagDisk || flags&flagDisk != 0 && r.DiskBytes <= 0 || flags&flagClass != 0 && r.Class == "" || flags&flagLeftOut != 0 && r.LeftOut == "" {
		c.Refuse("the record's flags %#x are unknown or do not match its fields (class %q)", flags, r.Class)
	}
	r.Builder = flags&flagBuilder != 0
	c.Bytes32(&r.Commitment)
	c.Blob(&r.Lodged, build.MaxShiftLodgedBytes)
	r.Opening.Code(c)
	c.I64(&r.LeaseMillis)
	c.I64(&r.WallMillis)
}

// durationRecord holds the newest durations of an action or a platform.
type durationRecord struct{ Millis []int64 }

func (r *durationRecord) Code(c *wire.Coder) {
	wire.List(c, &r.Millis, estimateSamples, func(c *wire.Coder, v *int64) { c.I64(v) })
}

// stateDB implements records in a bbolt file. Each Put is one transaction, which is on disk
// when Put returns. A crash during Put leaves the earlier record.
type stateDB struct {
	db     *bolt.DB
	synced func() // see Surroundings.Synced
}

func openStateDB(path string) (*stateDB, error) {
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: 2 * time.Second, FreelistType: bolt.FreelistMapType})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("opening the journal %s: another process has locked the file; is this worker running already?", path)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the journal %s: %w", path, err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		for _, s := range []bucket{bucketBids, bucketAsks, bucketFinished, bucketAttempts, bucketDurations, bucketOwed, bucketTools, bucketStanding} {
			if _, err := tx.CreateBucketIfNotExists([]byte(s)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("preparing the journal %s: %w", path, err), db.Close())
	}
	return &stateDB{db: db}, nil
}

// update changes a bucket in one transaction.
func (j *stateDB) update(s bucket, change func(*bolt.Bucket) error) error {
	if j.synced != nil {
		defer j.synced()
	}
	return j.db.Update(func(tx *bolt.Tx) error { return change(tx.Bucket([]byte(s))) })
}

// Put implements records.
func (j *stateDB) Put(s bucket, key build.ID, r wire.Record) error {
	return j.PutAll(s, map[build.ID]wire.Record{key: r})
}

// PutAll implements records.
func (j *stateDB) PutAll(s bucket, rs map[build.ID]wire.Record) error {
	if len(rs) == 0 {
		return nil
	}
	err := j.update(s, func(b *bolt.Bucket) error {
		for key, r := range rs {
			if err := b.Put(key[:], wire.Encode(r)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("writing %s to the journal: %w", s, err)
	}
	return nil
}

// Get implements records.
func (j *stateDB) Get(s bucket, key build.ID, r wire.Record) (bool, error) {
	var raw []byte
	err := j.db.View(func(tx *bolt.Tx) error {
		raw = bytes.Clone(tx.Bucket([]byte(s)).Get(key[:]))
		return nil
	})
	if err == nil && raw != nil {
		err = wire.Decode(raw, r)
	}
	if err != nil {
		return false, fmt.Errorf("reading %s %s from the journal: %w", s, shortid.Of(key), err)
	}
	return raw != nil, nil
}

// Delete implements records.
func (j *stateDB) Delete(s bucket, keys ...build.ID) error {
	if len(keys) == 0 {
		return nil
	}
	err := j.update(s, func(b *bolt.Bucket) error {
		for _, k := range keys {
			if err := b.Delete(k[:]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("removing %d %s from the journal: %w", len(keys), s, err)
	}
	return nil
}

// Each implements records.
func (j *stateDB) Each(s bucket, fn func(key build.ID, raw []byte) error) error {
	err := j.db.View(func(tx *bolt.Tx) error {
		return tx.Bucket([]byte(s)).ForEach(func(k, v []byte) error {
			if len(k) != len(build.ID{}) {
				return fmt.Errorf("a key has an invalid length of %d bytes", len(k))
			}
			return fn(build.ID(k), bytes.Clone(v))
		})
	})
	if err != nil {
		return fmt.Errorf("listing the journal's %s records: %w", s, err)
	}
	return nil
}

func (j *stateDB) Close() error {
	if err := j.db.Close(); err != nil {
		return fmt.Errorf("closing the journal: %w", err)
	}
	return nil
}

// A dated value is a record that says when it was written.
type dated interface {
	wire.Record
	written() time.Time
}

func (r *bidRecord) written() time.Time      { return time.UnixMilli(r.WallMillis) }
func (r *askRecord) written() time.Time      { return time.UnixMilli(r.WallMillis) }
func (r *finishedRecord) written() time.Time { return time.UnixMilli(r.WallMillis) }

// forget deletes the records in a bucket that are older than age.
func forget[R dated](rs records, s bucket, blank func() R, now time.Time, age time.Duration) error {
	var old []build.ID
	err := rs.Each(s, func(key build.ID, raw []byte) error {
		r := blank()
		if err := wire.Decode(raw, r); err != nil {
			return err
		}
		if now.Sub(r.written()) > age {
			old = append(old, key)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return rs.Delete(s, old...)
}

// forgetPromises deletes the expired records about bidding from the worker's database. These records hold bids for
// single builds, price offers to pools (asks), and offers to sell a stored result. Others name the accounts whose
// builds took far longer than declared.
func forgetPromises(rs records, now time.Time) error {
	return errors.Join(
		forget(rs, bucketBids, func() *bidRecord { return new(bidRecord) }, now, bidAge),
		forget(rs, bucketAsks, func() *askRecord { return new(askRecord) }, now, askAge),
		forget(rs, bucketFinished, func() *finishedRecord { return new(finishedRecord) }, now, bidAge),
	)
}
