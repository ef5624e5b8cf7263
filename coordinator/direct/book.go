package direct

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// bucketAnswers has the records by their numbers, 8 bytes big-endian.
var bucketAnswers = []byte("answers")

// Book is a coordinator's file of the direct answers that the farm has not decided about, and of those that
// did not hold.
type Book struct {
	db *bbolt.DB

	mu      sync.Mutex // guards what follows
	open    map[uint64]*record
	fallen  []*record     // by the time at which they fell
	changed chan struct{} // closed when the next record is
}

// OpenBook opens the file at path and creates it if necessary. It drops old records of answers that did
// not hold.
func OpenBook(path string) (*Book, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout, NoFreelistSync: true})
	if err != nil {
		return nil, fmt.Errorf("opening the direct answers in %s: %w", path, err)
	}
	b := &Book{db: db, open: map[uint64]*record{}, changed: make(chan struct{})}
	if err := db.Update(b.read); err != nil {
		return nil, errors.Join(fmt.Errorf("reading the direct answers in %s: %w", path, err), db.Close())
	}
	return b, nil
}

func (b *Book) read(tx *bbolt.Tx) error {
	answers, err := tx.CreateBucketIfNotExists(bucketAnswers)
	if err != nil {
		return err
	}
	var old []uint64
	err = answers.ForEach(func(key, raw []byte) error {
		r := new(record)
		if err := wire.Decode(slices.Clone(raw), r); err != nil || len(key) != 8 {
			return fmt.Errorf("record %x is damaged", key)
		}
		switch r.number = binary.BigEndian.Uint64(key); {
		case !r.fallen:
			b.open[r.number] = r
		case time.Since(time.UnixMilli(r.fellMillis)) < keptFor:
			b.fallen = append(b.fallen, r)
		default:
			old = append(old, r.number)
		}
		return nil
	})
	for _, number := range old {
		err = errors.Join(err, answers.Delete(keyOf(number)))
	}
	return err
}

func keyOf(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// Close closes the file.
func (b *Book) Close() error { return b.db.Close() }

// add gives a record its number and puts it on the disk.
func (b *Book) add(r *record) error {
	err := b.db.Update(func(tx *bbolt.Tx) (err error) {
		answers := tx.Bucket(bucketAnswers)
		if r.number, err = answers.NextSequence(); err != nil {
			return err
		}
		return answers.Put(keyOf(r.number), wire.Encode(r))
	})
	if err != nil {
		return fmt.Errorf("recording a direct answer: %w", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open[r.number] = r
	return nil
}

// end closes an open record. If fall is nil the answer has held, and the record goes. Otherwise fall says what
// became of it. If the disk fails, the record is closed for this process only.
func (b *Book) end(number uint64, fall func(*record)) error {
	b.mu.Lock()
	was, ok := b.open[number]
	b.mu.Unlock()
	if !ok {
		return fmt.Errorf("direct answer %d is not open", number)
	}
	r := *was
	if r.fallen = fall != nil; r.fallen {
		r.fellMillis = time.Now().UnixMilli()
		fall(&r)
	}
	err := b.db.Batch(func(tx *bbolt.Tx) error { // the answers of a shift end together
		if !r.fallen {
			return tx.Bucket(bucketAnswers).Delete(keyOf(number))
		}
		return tx.Bucket(bucketAnswers).Put(keyOf(number), wire.Encode(&r))
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.open, number)
	if r.fallen {
		b.fallen = append(b.fallen, &r)
	}
	close(b.changed)
	b.changed = make(chan struct{})
	return err
}

// opened returns the open records, the oldest first.
func (b *Book) opened() (out []*record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, number := range slices.Sorted(maps.Keys(b.open)) {
		out = append(out, b.open[number])
	}
	return out
}

// distrusted returns the workers of which the farm has refuted an answer lately.
func (b *Book) distrusted() map[build.ID]bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := map[build.ID]bool{}
	for _, r := range b.fallen {
		if len(r.build) > 0 && time.Since(time.UnixMilli(r.fellMillis)) < distrustFor {
			out[r.worker] = true
		}
	}
	return out
}

// fell waits until an account's records that are open now are closed. It returns those of answers that were
// given since a farm time and did not hold.
func (b *Book) fell(ctx context.Context, account build.ID, since int64) ([]*record, error) {
	other := func(r *record) bool { return r.account != account || r.givenMillis < since }
	awaited := slices.DeleteFunc(b.opened(), other)
	for {
		b.mu.Lock()
		awaited = slices.DeleteFunc(awaited, func(r *record) bool { return b.open[r.number] == nil })
		fallen, changed := slices.Clone(b.fallen), b.changed
		b.mu.Unlock()
		if len(awaited) == 0 {
			return slices.DeleteFunc(fallen, other), nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
