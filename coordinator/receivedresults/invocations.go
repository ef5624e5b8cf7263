package receivedresults

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/uptimehistory"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// invocationsFor is how long after its start an invocation can be confirmed. Its record is kept a day longer, so that
	// no coordinator deletes its part while the other parts are being read.
	invocationsFor  = 3 * 24 * time.Hour
	invocationsKept = invocationsFor + 24*time.Hour
	// writeAfter is how long answers are buffered in memory. If an invocation gets no answer for that long, its record is
	// marked as complete.
	writeAfter = time.Second
)

var (
	// bucketInvocations maps the key of an invocation to its head. The bucket's sequence number is the wall time at which
	// the bucket was created.
	bucketInvocations = []byte("invocations")
	// bucketParts maps an invocation's key, followed by an 8-byte big-endian number, to a gavelv1.InvocationRecord.
	bucketParts = []byte("invocationparts")
)

// invocationKey returns the database key of an account's invocation. It ignores the case of the id, because Bazel
// writes ids in lower case, and uuidgen on macOS writes them in upper case.
func invocationKey(account build.ID, id string) build.ID {
	return wire.NewHasher("invocation").Fixed(account).Text(strings.ToLower(id)).Sum()
}

// head is the stored summary of an invocation's record.
type head struct {
	firstMillis, lastMillis int64 // wall times of its parts
	sizeBytes               int64 // of all parts that it was given
	writing                 bool  // more answers may be in memory, so a crash tears the record
}

// Code implements wire.Record.
func (h *head) Code(c *wire.Coder) {
	c.I64(&h.firstMillis)
	c.I64(&h.lastMillis)
	c.I64(&h.sizeBytes)
	c.Bool(&h.writing)
}

// invocations is the part of a Book that lists the answers of each Bazel invocation. Only the first answer after a
// pause waits for a disk write. A crash can lose later answers, and the record is then marked as torn (incomplete).
type invocations struct {
	db     *bbolt.DB
	synced func()

	disk sync.Mutex // held while parts move from pending to the disk, and by readers

	mu      sync.Mutex // guards what follows
	pending map[build.ID]*gavelv1.InvocationRecord
	writing map[build.ID]bool // the heads on the disk say so
	later   *time.Timer       // calls write; nil unless it runs
	closed  bool
}

// open creates the buckets. It marks the records that the previous process was still writing as torn (incomplete).
func (v *invocations) open(tx *bbolt.Tx, synced func()) error {
	v.db, v.synced, v.pending, v.writing = tx.DB(), synced, map[build.ID]*gavelv1.InvocationRecord{}, map[build.ID]bool{}
	heads, err := tx.CreateBucketIfNotExists(bucketInvocations)
	if _, failed := tx.CreateBucketIfNotExists(bucketParts); err != nil || failed != nil {
		return errors.Join(err, failed)
	}
	if at := heads.Sequence(); at == 0 || uptimehistory.Ahead(time.UnixMilli(int64(at))) {
		err = heads.SetSequence(uint64(time.Now().UnixMilli()))
	}
	for _, k := range keysWhere(heads, func(h head) bool { return h.writing }) {
		err = errors.Join(err, putPart(tx, k, &gavelv1.InvocationRecord{Torn: true}, false))
	}
	return err
}

// headOf decodes an invocation's head. A damaged head is treated as still being written.
func headOf(raw []byte) (h head) {
	if raw != nil && wire.Decode(raw, &h) != nil {
		return head{writing: true}
	}
	return h
}

func keysWhere(heads *bbolt.Bucket, is func(head) bool) (keys []build.ID) {
	c := heads.Cursor()
	for k, raw := c.First(); k != nil; k, raw = c.Next() {
		if len(k) == len(build.ID{}) && is(headOf(raw)) {
			keys = append(keys, build.ID(k))
		}
	}
	return keys
}

// putPart appends a part to the stored record of a Bazel invocation, and updates the record's summary (its head). If
// part is nil, or the record has exceeded invocationBytes, only the summary is written.
func putPart(tx *bbolt.Tx, k build.ID, part *gavelv1.InvocationRecord, writing bool) error {
	heads, parts := tx.Bucket(bucketInvocations), tx.Bucket(bucketParts)
	h := headOf(heads.Get(k[:]))
	h.lastMillis, h.writing = time.Now().UnixMilli(), writing
	if h.firstMillis == 0 {
		h.firstMillis = h.lastMillis
	}
	if h.sizeBytes += int64(proto.Size(part)); h.sizeBytes > invocationBytes {
		part = nil
	}
	if err := heads.Put(k[:], wire.Encode(&h)); err != nil || part == nil {
		return err
	}
	number, err := parts.NextSequence()
	raw, failed := proto.Marshal(part)
	if err = errors.Join(err, failed); err != nil {
		return err
	}
	return parts.Put(binary.BigEndian.AppendUint64(slices.Clone(k[:]), number), raw)
}

// add appends each part to the invocation record that its key names. After a crash, each record either contains its
// part or is marked as torn (incomplete).
func (v *invocations) add(parts ...*gavelv1.InvocationRecord) error {
	v.mu.Lock()
	if v.closed {
		v.mu.Unlock()
		return errors.New("the record of answers is closed")
	}
	unmarked := false
	for _, part := range parts {
		k := build.ID(part.Key)
		if v.pending[k] == nil {
			v.pending[k] = new(gavelv1.InvocationRecord)
		}
		all := v.pending[k]
		all.Answers, all.Uploads, all.Unshared = append(all.Answers, part.Answers...), append(all.Uploads, part.Uploads...), all.Unshared || part.Unshared
		all.Some = true
		unmarked = unmarked || !v.writing[k]
	}
	v.writeSoon()
	v.mu.Unlock()
	if unmarked {
		return v.write(false)
	}
	return nil
}

// writeSoon schedules a write of the pending parts. The caller must hold v.mu.
func (v *invocations) writeSoon() {
	if v.later == nil && !v.closed {
		v.later = time.AfterFunc(writeAfter, func() { _ = v.write(true) }) // a failure tears the records
	}
}

// write writes the pending parts. If timed is set, it also marks the records of invocations without new parts as
// complete.
func (v *invocations) write(timed bool) error {
	v.disk.Lock()
	defer v.disk.Unlock()
	v.mu.Lock()
	parts, closed := v.pending, v.closed
	v.pending = map[build.ID]*gavelv1.InvocationRecord{}
	if timed {
		v.later = nil
		for k := range v.writing {
			if parts[k] == nil {
				parts[k] = nil
				delete(v.writing, k)
			}
		}
	}
	v.mu.Unlock()
	var err error
	if len(parts) > 0 {
		err = v.db.Update(func(tx *bbolt.Tx) (err error) {
			for k, part := range parts {
				err = errors.Join(err, putPart(tx, k, part, part != nil && !closed))
			}
			return err
		})
		v.synced()
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for k, part := range parts {
		switch {
		case part == nil:
		case err == nil:
			v.writing[k] = true
		default: // a full disk must not fill the memory too
			v.pending[k] = &gavelv1.InvocationRecord{Torn: true, Unshared: part.Unshared}
			delete(v.writing, k)
		}
	}
	if len(v.writing)+len(v.pending) > 0 {
		v.writeSoon()
	}
	return err
}

// close writes the pending parts, and marks all records as complete.
func (v *invocations) close() error {
	v.mu.Lock()
	v.closed = true
	if v.later != nil {
		v.later.Stop()
	}
	v.mu.Unlock()
	return v.write(true)
}

// read returns this coordinator's record of an invocation.
func (v *invocations) read(k build.ID) (*gavelv1.InvocationRecord, error) {
	v.disk.Lock()
	defer v.disk.Unlock()
	all := new(gavelv1.InvocationRecord)
	err := v.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketParts).Cursor()
		for at, raw := c.Seek(k[:]); bytes.HasPrefix(at, k[:]); at, raw = c.Next() {
			if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(raw, all); err != nil {
				return fmt.Errorf("the record %x is damaged", at)
			}
		}
		heads, now := tx.Bucket(bucketInvocations), time.Now().UnixMilli()
		if raw := heads.Get(k[:]); raw != nil {
			h := headOf(raw)
			all.AgeMillis, all.Torn = now-h.firstMillis, all.Torn || h.sizeBytes > invocationBytes
		}
		all.CoversMillis = now - int64(heads.Sequence())
		return nil
	})
	v.mu.Lock()
	defer v.mu.Unlock()
	if part := v.pending[k]; part != nil {
		proto.Merge(all, part)
	}
	return all, err
}

// forget deletes the records whose last part is older than age.
func (v *invocations) forget(age time.Duration) error {
	var old []build.ID
	err := v.db.View(func(tx *bbolt.Tx) error {
		old = keysWhere(tx.Bucket(bucketInvocations), func(h head) bool { return time.Since(time.UnixMilli(h.lastMillis)) > age })
		return nil
	})
	for some := range slices.Chunk(old, forgetInvocations) {
		err = errors.Join(err, v.db.Update(func(tx *bbolt.Tx) (err error) {
			for _, k := range some {
				c := tx.Bucket(bucketParts).Cursor()
				for at, _ := c.Seek(k[:]); err == nil && bytes.HasPrefix(at, k[:]); at, _ = c.Seek(k[:]) {
					err = c.Delete()
				}
				err = errors.Join(err, tx.Bucket(bucketInvocations).Delete(k[:]))
			}
			return err
		}))
	}
	return err
}

// forgetInvocations is how many records forget deletes in one transaction, so that answers need not wait.
const forgetInvocations = 32

// dropInvocations deletes the records of Bazel invocations from the backup copy of a Book at path. An invocation that
// was running during the backup has got more results since. A farm that is restored from the copy would take that
// invocation's record as complete, although it lacks those results.
func dropInvocations(path string) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout, NoFreelistSync: true})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		return errors.Join(tx.DeleteBucket(bucketInvocations), tx.DeleteBucket(bucketParts))
	})
	return errors.Join(err, db.Close())
}
