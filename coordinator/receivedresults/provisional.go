package receivedresults

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// distrustFor is how long a worker is not asked after a direct answer that was refuted.
	distrustFor = 24 * time.Hour
	// adoptTimeout is how long a restarted coordinator may take to resume confirming the answers that its earlier processes
	// gave.
	adoptTimeout = time.Minute
)

// bucketProvisional holds the answers that have no verdict yet, and the direct answers that were not confirmed. Each
// key is an answer's number, as 8 bytes big-endian.
var bucketProvisional = []byte("provisional")

// bucketDirect exists if the coordinator has ever given direct answers. Data formats 8 and 9 store the records of those
// answers in it.
var bucketDirect = []byte("answers")

// provisional is the part of a Book that holds the answers that were served before their verdict. Book.mu guards it.
type provisional struct {
	last      uint64 // the highest number
	open      map[uint64]*entry
	orphans   map[uint64]bool        // open ones of earlier processes that nobody has adopted
	fallen    []*entry               // by the time at which they fell
	distrust  map[build.ID]time.Time // until when a worker is not asked
	hasDirect bool
	changed   chan struct{} // closed when an open one ends
	overdue   time.Time     // when the orphans should have been adopted
}

// read loads from the database the records of all results that were served before their verdict. It first converts any
// records in earlier data formats.
func (p *provisional) read(tx *bbolt.Tx) error {
	*p = provisional{open: map[uint64]*entry{}, orphans: map[uint64]bool{}, distrust: map[build.ID]time.Time{}, changed: make(chan struct{}), overdue: time.Now().Add(adoptTimeout)}
	all, err := tx.CreateBucketIfNotExists(bucketProvisional)
	if err != nil {
		return err
	}
	if old := tx.Bucket(bucketDirect); old != nil {
		p.hasDirect = true
		c := old.Cursor()
		for k, raw := c.First(); k != nil; k, raw = c.First() {
			if err := errors.Join(all.Put(slices.Clone(k), slices.Concat(raw, wire.Encode(new(ordered)))), c.Delete()); err != nil {
				return err
			}
		}
	}
	err = all.ForEach(func(k, raw []byte) error {
		e := new(entry)
		if err := wire.Decode(slices.Clone(raw), e); err != nil || len(k) != 8 {
			return fmt.Errorf("record %x is damaged", k)
		}
		e.number = binary.BigEndian.Uint64(k)
		if e.fallen {
			p.noteFallen(e)
		} else {
			p.open[e.number], p.orphans[e.number] = e, true
		}
		p.last = e.number
		return nil
	})
	slices.SortStableFunc(p.fallen, func(x, y *entry) int { return cmp.Compare(x.fellMillis, y.fellMillis) })
	return err
}

// writeEntries stores entries by their numbers, and deletes those that are nil.
func writeEntries(tx *bbolt.Tx, changes map[uint64]*entry) (err error) {
	for number, e := range changes {
		k := binary.BigEndian.AppendUint64(nil, number)
		if e == nil {
			err = tx.Bucket(bucketProvisional).Delete(k)
		} else if err = tx.Bucket(bucketProvisional).Put(k, wire.Encode(e)); err == nil && e.direct() {
			_, err = tx.CreateBucketIfNotExists(bucketDirect)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *provisional) noteFallen(e *entry) {
	p.fallen = append(p.fallen, e)
	if until := time.UnixMilli(e.fellMillis).Add(distrustFor); len(e.build) > 0 && until.After(p.distrust[e.worker]) {
		p.distrust[e.worker] = until
	}
}

// Order says on whose behalf a coordinator served results. It names an account, and one of the account's standing
// orders (permissions for the coordinators to submit builds for it). ID is zero if the results went to programs on the
// coordinator's own machine, which call without a key.
type Order struct {
	Account, ID build.ID
	LogKey      string // the private key of a standing order, which a later process cannot derive
}

// Orphaned finds the results that an earlier process of this coordinator served before their verdict, and that no
// process is having verified now. It returns the Order under which each was served, without duplicates.
func (b *Book) Orphaned() (out []Order) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for number := range b.orphans {
		if o := b.open[number].asOrder(); !slices.Contains(out, o) {
			out = append(out, o)
		}
	}
	return out
}

// openDirect returns the actions of an account's direct answers that this process is confirming.
func (b *Book) openDirect(account build.ID) (actions [][]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for number, e := range b.open {
		if e.account == account && e.direct() && !b.orphans[number] {
			actions = append(actions, new(e.action.Sum())[:])
		}
	}
	return actions
}

// Distrusts reports whether the farm has recently refuted one of the worker's direct answers.
func (b *Book) Distrusts(worker build.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Now().Before(b.distrust[worker])
}

// Of returns the part of the book that belongs to one Order. A pipeline uses it to track the results that it has served
// before their verdict. The argument `farm` supplies the farm time.
func (b *Book) Of(o Order, farm *raftfsm.FSM) pipeline.Record { return orderRecord{b, o, farm} }

// orderRecord is a Book restricted to one order. It implements pipeline.Record.
type orderRecord struct {
	*Book
	order Order
	farm  *raftfsm.FSM
}

// Open implements pipeline.Record. Concurrent calls share one disk write.
func (s orderRecord) Open(_ context.Context, g *pipeline.Given) error {
	e := &entry{
		account: s.order.Account, client: g.Client, action: g.Action, worker: g.Worker, workerName: g.WorkerName, manifest: *g.Manifest, signature: g.Signature,
		ordered: ordered{s.order.ID, []byte(s.order.LogKey)},
	}
	s.farm.Read(func(st *raftfsm.State) { e.givenMillis = s.Clock.Now(st) })
	s.mu.Lock()
	s.last++
	e.number, g.Record = s.last, s.last
	s.open[e.number], s.entries[e.number], s.hasDirect = e, e, s.hasDirect || e.direct()
	if !e.direct() {
		s.add(e.account, g.Build, Early, time.Now().UnixMilli())
	}
	s.mu.Unlock()
	err := s.flush()
	if err != nil {
		_ = s.Close(g, pipeline.Outcome{Held: true}) // nobody has it
	}
	return err
}

// Close implements pipeline.Record. It deletes the answer's entry, unless it is a direct answer that was not confirmed.
// The builds of all other answers are in the transparency log. If a crash loses the deletion, the answer is confirmed a
// second time.
func (s orderRecord) Close(g *pipeline.Given, o pipeline.Outcome) error {
	s.mu.Lock()
	was, ok := s.open[g.Record]
	if !ok {
		s.mu.Unlock()
		return fmt.Errorf("answer %d is not waiting for confirmation", g.Record)
	}
	var stays *entry
	if !o.Held && was.direct() {
		e := *was
		e.fallen, e.fellMillis, e.build, e.row, e.verdict = true, time.Now().UnixMilli(), o.Build.GetId(), -1, o.Build.GetVerdict()
		if o.Build != nil {
			e.row = int64(o.Row)
		}
		stays = &e
		s.noteFallen(stays)
	}
	s.entries[g.Record] = stays
	delete(s.open, g.Record)
	close(s.changed)
	s.changed = make(chan struct{})
	s.flushSoon()
	s.mu.Unlock()
	if stays == nil {
		return nil
	}
	return s.flush()
}

// Unconfirmed implements pipeline.Record.
func (s orderRecord) Unconfirmed() (out []*pipeline.Given) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, number := range slices.Sorted(maps.Keys(s.orphans)) {
		if e := s.open[number]; e.account == s.order.Account && e.order == s.order.ID {
			delete(s.orphans, number)
			out = append(out, &pipeline.Given{Record: number, Client: e.client, Action: e.action, Manifest: &e.manifest, Worker: e.worker, WorkerName: e.workerName, Signature: e.signature})
		}
	}
	return out
}

// Withhold implements pipeline.Record.
func (s orderRecord) Withhold(_ context.Context, of build.ID) error {
	return s.Note(s.order.Account, of, Withheld, time.Now().UnixMilli())
}
