package direct

import (
	"cmp"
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
	// overdue is closed when the records of earlier processes should have been adopted.
	overdue chan struct{}

	mu       sync.Mutex // guards what follows
	open     map[uint64]*record
	orphans  map[uint64]bool        // open records of earlier processes that nobody has adopted
	fallen   []*record              // by the time at which they fell
	distrust map[build.ID]time.Time // until when a worker is not asked
	changed  chan struct{}          // closed when a record ends
}

// OpenBook opens the file at path and creates it if necessary.
func OpenBook(path string) (*Book, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout, NoFreelistSync: true})
	if err != nil {
		return nil, fmt.Errorf("opening the direct answers in %s: %w", path, err)
	}
	overdue := make(chan struct{})
	b := &Book{db: db, overdue: overdue, open: map[uint64]*record{}, orphans: map[uint64]bool{}, distrust: map[build.ID]time.Time{}, changed: make(chan struct{})}
	if err := db.Update(b.read); err != nil {
		return nil, errors.Join(fmt.Errorf("reading the direct answers in %s: %w", path, err), db.Close())
	}
	slices.SortStableFunc(b.fallen, func(x, y *record) int { return cmp.Compare(x.fellMillis, y.fellMillis) })
	time.AfterFunc(adoptTimeout, func() { close(overdue) })
	return b, nil
}

func (b *Book) read(tx *bbolt.Tx) error {
	answers, err := tx.CreateBucketIfNotExists(bucketAnswers)
	if err != nil {
		return err
	}
	return answers.ForEach(func(key, raw []byte) error {
		r := new(record)
		if err := wire.Decode(slices.Clone(raw), r); err != nil || len(key) != 8 {
			return fmt.Errorf("record %x is damaged", key)
		}
		if r.number = binary.BigEndian.Uint64(key); r.fallen {
			b.noteFallen(r)
		} else {
			b.open[r.number], b.orphans[r.number] = r, true
		}
		return nil
	})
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
		b.noteFallen(&r)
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

// adopt returns an account's open records of earlier processes. The caller must end them.
func (b *Book) adopt(account build.ID) []*record {
	all := b.opened()
	b.mu.Lock()
	defer b.mu.Unlock()
	own := slices.DeleteFunc(all, func(r *record) bool { return r.account != account || !b.orphans[r.number] })
	for _, r := range own {
		delete(b.orphans, r.number)
	}
	return own
}

// noteFallen adds a record of an answer that did not hold; b.mu is held.
func (b *Book) noteFallen(r *record) {
	b.fallen = append(b.fallen, r)
	if until := time.UnixMilli(r.fellMillis).Add(distrustFor); len(r.build) > 0 && until.After(b.distrust[r.worker]) {
		b.distrust[r.worker] = until
	}
}

// distrusts reports whether the farm has refuted an answer of a worker lately.
func (b *Book) distrusts(worker build.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Now().Before(b.distrust[worker])
}

// errUntended says that nobody has the actions of open records built.
var errUntended = errors.New("open records were not adopted")

// fell waits until an account's records that are open now are closed. It returns those of answers that were
// given since a farm time and did not hold.
func (b *Book) fell(ctx context.Context, account build.ID, since int64) ([]*record, error) {
	other := func(r *record) bool { return r.account != account || r.givenMillis < since }
	awaited := slices.DeleteFunc(b.opened(), other)
	for overdue := b.overdue; ; {
		b.mu.Lock()
		awaited = slices.DeleteFunc(awaited, func(r *record) bool { return b.open[r.number] == nil })
		untended := slices.ContainsFunc(awaited, func(r *record) bool { return b.orphans[r.number] })
		fallen, changed := slices.Clone(b.fallen), b.changed
		b.mu.Unlock()
		if len(awaited) == 0 {
			return slices.DeleteFunc(fallen, other), nil
		}
		if untended && overdue == nil {
			return nil, errUntended
		}
		select {
		case <-overdue:
			overdue = nil
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
