package logpublisher

import (
	"errors"
	"fmt"
	"math"

	"go.etcd.io/bbolt"

	"gavel/raftfsm"
)

// CaughtUp returns nil if this node has the complete transparency log, so that nothing is lost if all other
// coordinators leave. Otherwise the error says what is missing, and the caller should ask again later. On a busy farm
// some items are always on their way into the log. So items that arrived after the first call need only be in the
// outbox.
func (p *Publisher) CaughtUp() error {
	if !p.isListed() {
		return errUnnamed
	}
	var items, open uint64
	p.config.State.Read(func(s *raftfsm.State) {
		items, open = s.Evidence().Items, s.Evidence().First
		p.outbox.expect(items)
	})
	p.hurry()
	p.goal.CompareAndSwap(0, items)
	if err := p.outbox.durable(math.MaxUint64); err != nil {
		return err
	}
	at := p.outbox.position()
	gap, err := p.outbox.hasGap()
	switch {
	case err != nil:
		return err
	case gap || at.Items < items || at.Logged < p.goal.Load():
		return fmt.Errorf("the transparency log here has only %d of %d items", at.Logged, items)
	case at.Leaves > 0 && p.log().Published().Size == 0:
		return errors.New("the transparency log here has no checkpoint yet")
	}
	e, _, err := p.outbox.firstIncompleteEpoch(0)
	if err != nil {
		return err
	}
	if e != nil {
		return fmt.Errorf("the transparency log here lacks entries of epoch %d", e.Number)
	}
	first, err := p.outbox.entries(open, open)
	if err == nil && open != 0 && len(first) == 0 {
		err = errors.New("the transparency log here lacks entries of the current epoch")
	}
	return err
}

// expect tells the outbox how many log items the farm state has produced in total. After a snapshot, the outbox would
// otherwise learn that only from the next entry, and an idle farm makes none. The state must be locked.
func (o *outbox) expect(items uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.written.Index == o.taken && o.written.Items < items {
		o.written.Items = items
		o.announce()
	}
}

// hasGap reports whether an item is neither in the log nor in the outbox.
func (o *outbox) hasGap() (gap bool, err error) {
	items := o.position().Items
	err = o.db.view(func(tx *bbolt.Tx) error {
		at, err := readPosition(tx, position{})
		for n := at.Logged; n < items && !gap; n++ {
			gap = tx.Bucket(bucketItems).Get(numberKey(n)) == nil
		}
		return err
	})
	return gap, err
}
