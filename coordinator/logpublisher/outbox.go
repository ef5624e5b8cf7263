package logpublisher

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ID identifies builds, transcripts and coordinators.
type ID = build.ID

var (
	bucketEntries     = []byte("entries")     // Raft index, 8 bytes big-endian → canonical raftfsm.Entry
	bucketItems       = []byte("items")       // number of the item → canonical raftfsm.Item
	bucketTranscripts = []byte("transcripts") // digest → bytes
	bucketBuilds      = []byte("builds")      // build → where its leaves are
	bucketCertified   = []byte("certified")   // number of the item → build
	bucketEvents      = []byte("events")      // number of the leaf → leaf that status lists repeat
	bucketEpochs      = []byte("epochs")      // number → canonical raftfsm.EpochItem whose entries are not written yet
	bucketMeta        = []byte("meta")
	keyPosition       = []byte("position")
	keyCosigned       = []byte("cosigned")
)

// position records the progress of the outbox and of the log.
type position struct {
	Index uint64 // the last Raft entry in the outbox
	Chain ID     // after that entry
	Items uint64 // number of items so far; each is in the outbox or in the log, or this node missed it
	// Logged is the number of items in the log, and Leaves the number of their leaves.
	Logged, Leaves uint64
	// Key is the cluster's key for the next item, PKIX DER.
	Key []byte
}

// Code is the canonical encoding.
func (p *position) Code(c *wire.Coder) {
	c.U64(&p.Index)
	c.Bytes32(&p.Chain)
	c.U64(&p.Items)
	c.U64(&p.Logged)
	c.U64(&p.Leaves)
	c.Blob(&p.Key, 512)
}

// pass advances the position past an applied entry.
func (p *position) pass(a *raftfsm.Applied) {
	p.Index, p.Chain, p.Items = a.Index, a.Chain, a.FirstItem+uint64(len(a.Items))
}

// outbox holds items, such as settled builds, until they are appended to the transparency log. The items come from
// applied Raft entries.
//
// The method take queues new items, and the method write moves them into db in batches. An item is on disk only after
// db has committed. A commit happens before a checkpoint is signed and before Raft takes a snapshot. A crash before the
// commit loses nothing, because a restart applies the Raft entries again.
type outbox struct {
	db *batchedDB

	mu      sync.Mutex
	turned  *sync.Cond // signals a change of the fields below
	queue   []raftfsm.Applied
	due     bool     // the queue is to be written; otherwise it only has records that nobody waits for
	urgent  bool     // the writer is to commit too
	taken   uint64   // index of the last entry in queue or db
	written position // of db
	saved   position // the disk has at least this
	// These count the bytes that were queued since the start, the part of them that was written to db, and the part that is
	// on disk.
	takenBytes, writtenBytes, savedBytes int64

	err    error // error of the writer's last try, nil if it succeeded
	closed bool
	news   chan struct{} // buffered; signals that something was written
	done   chan struct{} // the writer has ended
}

// openOutbox opens the file at path. It creates the file if necessary, for a cluster with
// this key.
func openOutbox(path string, clusterKey []byte) (*outbox, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("opening the evidence journal %s: another process holds it; stop that node first", path)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the evidence journal %s: %w", path, err)
	}
	o := &outbox{db: &batchedDB{file: db, write: (*bbolt.Tx).Commit}, written: position{Key: clusterKey}, news: make(chan struct{}, 1), done: make(chan struct{})}
	o.turned = sync.NewCond(&o.mu)
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{bucketEntries, bucketItems, bucketTranscripts, bucketBuilds, bucketCertified, bucketEvents, bucketEpochs, bucketMeta} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		if raw := tx.Bucket(bucketMeta).Get(keyPosition); raw != nil {
			return wire.Decode(raw, &o.written)
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading the evidence journal %s: %w", path, err), db.Close())
	}
	o.taken, o.saved = o.written.Index, o.written
	go o.write()
	return o, nil
}

// close writes what is queued and closes the file.
func (o *outbox) close() error {
	o.mu.Lock()
	o.closed = true
	o.turned.Broadcast()
	o.mu.Unlock()
	<-o.done
	return errors.Join(o.err, o.db.close())
}

// take queues the log items of one applied entry. Call it in entry order. After a restart Raft applies some entries
// again, and take ignores the entries that are already on disk. It blocks only while more than maxQueuedBytes wait for
// the disk.
func (o *outbox) take(a raftfsm.Applied) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if a.Index <= o.taken {
		return
	}
	for o.takenBytes-o.savedBytes > maxQueuedBytes && !o.closed {
		o.turned.Wait()
	}
	o.taken = a.Index
	o.queue = append(o.queue, a)
	o.takenBytes += sizeOf(&a)
	switch {
	case o.takenBytes-o.savedBytes > maxQueuedBytes/2:
		o.hurry()
	case len(a.Items) > 0 || len(a.Transcripts) > 0:
		o.due = true
		o.turned.Broadcast()
	}
}

// hurry makes the writer goroutine write the queue and commit it. The caller must hold o.mu.
func (o *outbox) hurry() {
	o.due, o.urgent = true, true
	o.turned.Broadcast()
}

func sizeOf(a *raftfsm.Applied) int64 {
	n := len(a.Record)
	for i := range a.Transcripts {
		n += len(a.Transcripts[i].Bytes)
	}
	return int64(n)
}

// durable returns once everything up to the entry at index is on disk.
func (o *outbox) durable(index uint64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	index = min(index, o.taken)
	if o.saved.Index < index {
		o.hurry()
	}
	for o.saved.Index < index && o.err == nil && !o.closed {
		o.turned.Wait()
	}
	switch {
	case o.saved.Index >= index:
		return nil
	case o.err != nil:
		return fmt.Errorf("saving evidence: %w", o.err)
	}
	return errors.New("saving evidence: the node is stopping")
}

// position returns the position that readers of the outbox see. The disk may be behind it.
func (o *outbox) position() position {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.written
}

// savedItems returns how many items the log has according to the disk. If the log has more, the writer commits soon.
func (o *outbox) savedItems() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.saved.Logged < o.written.Logged {
		o.hurry()
	}
	return o.saved.Logged
}

// commit writes the outbox's current position to disk, together with the optional change `last`.
func (o *outbox) commit(last func(*bbolt.Tx) error) error {
	o.mu.Lock()
	at, bytes := o.written, o.writtenBytes
	o.mu.Unlock()
	if err := o.db.commit(last); err != nil {
		return fmt.Errorf("writing the evidence journal: %w", err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.saved.Index, o.saved.Logged, o.savedBytes = max(o.saved.Index, at.Index), max(o.saved.Logged, at.Logged), max(o.savedBytes, bytes)
	o.turned.Broadcast()
	return nil
}

// write writes the queue until the outbox is closed. If a write fails, for example
// because the disk is full, it tries again.
func (o *outbox) write() {
	defer close(o.done)
	for {
		o.mu.Lock()
		for !o.due && !o.closed {
			o.turned.Wait()
		}
		urgent, closed := o.urgent, o.closed
		o.due, o.urgent = false, false
		o.mu.Unlock()
		err := o.writeQueue()
		if err == nil && urgent {
			err = o.commit(nil)
		}
		o.mu.Lock()
		o.err = err
		if err != nil {
			o.due, o.urgent = true, o.urgent || urgent
		}
		o.turned.Broadcast()
		o.mu.Unlock()
		switch {
		case closed:
			return
		case err == nil:
			time.Sleep(outboxPause)
		default:
			time.Sleep(retryPause)
		}
	}
}

// writeQueue moves the queue into db.
func (o *outbox) writeQueue() error {
	o.mu.Lock()
	batch, before, bytes := o.queue, o.written, o.takenBytes
	o.mu.Unlock()
	if len(batch) == 0 {
		return nil
	}
	err := o.db.change(func(tx *bbolt.Tx) error {
		at, err := readPosition(tx, before)
		if err != nil {
			return err
		}
		for i := range batch {
			if err := storeApplied(tx, &batch[i], at.Logged); err != nil {
				return fmt.Errorf("entry %d: %w", batch[i].Index, err)
			}
		}
		at.pass(&batch[len(batch)-1])
		return tx.Bucket(bucketMeta).Put(keyPosition, wire.Encode(&at))
	})
	if err != nil {
		return fmt.Errorf("writing the evidence journal: %w", err)
	}
	o.mu.Lock()
	o.written.pass(&batch[len(batch)-1])
	o.queue, o.writtenBytes = slices.Clone(o.queue[len(batch):]), bytes
	o.mu.Unlock()
	o.announce()
	return nil
}

func (o *outbox) announce() { retry.Wake(o.news) }

// storeApplied writes one applied Raft entry to the outbox, with the transcripts and the items that it has produced for
// the transparency log. It skips the items with numbers below `logged`, which the log has already copied from peers.
//
// An item that ends an epoch (a stretch of Raft entries) is still recorded as an unpublished epoch. This node publishes
// that epoch's entries itself if it has them all.
func storeApplied(tx *bbolt.Tx, a *raftfsm.Applied, logged uint64) error {
	if err := tx.Bucket(bucketEntries).Put(numberKey(a.Index), a.Record); err != nil {
		return err
	}
	for i := range a.Transcripts {
		if tx.Bucket(bucketBuilds).Get(a.Transcripts[i].Build[:]) != nil {
			continue // the log has it, from a peer
		}
		if err := tx.Bucket(bucketTranscripts).Put(a.Transcripts[i].Digest[:], a.Transcripts[i].Bytes); err != nil {
			return err
		}
	}
	for i := range a.Items {
		n := a.FirstItem + uint64(i)
		item := &a.Items[i]
		if e := item.Epoch; e != nil {
			if err := tx.Bucket(bucketEpochs).Put(numberKey(e.Number), wire.Encode(e)); err != nil {
				return err
			}
		}
		if n < logged {
			continue
		}
		if err := tx.Bucket(bucketItems).Put(numberKey(n), wire.Encode(item)); err != nil {
			return err
		}
	}
	return nil
}

// readPosition returns the position that is saved in the database, or `initial` if there is none. Read it again for each
// change, because two loops update different fields of it.
func readPosition(tx *bbolt.Tx, initial position) (at position, err error) {
	raw := tx.Bucket(bucketMeta).Get(keyPosition)
	if raw == nil {
		return initial, nil
	}
	return at, wire.Decode(raw, &at)
}

// numberKey encodes n as a database key. Such keys sort in numeric order.
func numberKey(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// item returns the item with a number, or nil if this node does not have it.
func (o *outbox) item(n uint64) (item *raftfsm.Item, err error) {
	err = o.db.view(func(tx *bbolt.Tx) error {
		raw := tx.Bucket(bucketItems).Get(numberKey(n))
		if raw == nil {
			return nil
		}
		item = new(raftfsm.Item)
		return wire.Decode(raw, item)
	})
	if err != nil {
		return nil, fmt.Errorf("reading item %d of the log: %w", n, err)
	}
	return item, nil
}

// transcript returns a transcript that is not in the log yet.
func (o *outbox) transcript(digest ID) (raw []byte, err error) {
	err = o.db.view(func(tx *bbolt.Tx) error {
		raw = append(raw, tx.Bucket(bucketTranscripts).Get(digest[:])...)
		return nil
	})
	return raw, err
}

// recordLogged records that leaves were appended to the log, starting at leaf number `first`. It saves the new position
// (Logged, Leaves and Key of `to`), the events among the leaves, and the location of each build.
func (o *outbox) recordLogged(to position, first uint64, leaves [][]byte, builds []LoggedBuild) error {
	events, err := eventsAmong(first, leaves)
	if err != nil {
		return err
	}
	err = o.db.change(func(tx *bbolt.Tx) error {
		at, err := readPosition(tx, position{})
		if err != nil {
			return err
		}
		if err := deleteBelow(tx.Bucket(bucketItems), to.Logged); err != nil {
			return err
		}
		if err := keepEvents(tx, events); err != nil {
			return err
		}
		for i := range builds {
			b := &builds[i]
			if err := errors.Join(
				tx.Bucket(bucketBuilds).Put(b.Build[:], wire.Encode(&b.Place)),
				tx.Bucket(bucketCertified).Put(numberKey(b.Item), b.Build[:]),
				tx.Bucket(bucketTranscripts).Delete(b.Place.Transcript[:]),
			); err != nil {
				return err
			}
		}
		at.Logged, at.Leaves, at.Key = to.Logged, to.Leaves, to.Key
		return tx.Bucket(bucketMeta).Put(keyPosition, wire.Encode(&at))
	})
	if err != nil {
		return fmt.Errorf("writing the evidence journal: %w", err)
	}
	o.mu.Lock()
	o.written.Logged, o.written.Leaves, o.written.Key = to.Logged, to.Leaves, to.Key
	o.mu.Unlock()
	if len(events) > 0 { // after a restart, this node must sign no status list that lacks them
		return o.commit(nil)
	}
	return nil
}

// deleteBelow deletes all keys below n.
func deleteBelow(b *bbolt.Bucket, n uint64) error {
	c := b.Cursor()
	for k, _ := c.First(); k != nil && binary.BigEndian.Uint64(k) < n; k, _ = c.First() {
		if err := c.Delete(); err != nil {
			return err
		}
	}
	return nil
}
