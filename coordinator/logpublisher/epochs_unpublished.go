package logpublisher

import (
	"context"
	"fmt"
	"io/fs"
	"strconv"

	"go.etcd.io/bbolt"

	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

// heldPrefix starts the virtual paths at which other coordinators read unpublished (held) epochs. No file exists at
// those paths.
const heldPrefix = "held/"

func heldPath(epoch uint64) string { return heldPrefix + strconv.FormatUint(epoch, 10) }

// heldEpoch is an epoch (a stretch of Raft entries) that is not published yet, because it or an earlier epoch still
// contains secrets of running builds. Other coordinators may copy it nevertheless. Otherwise a new coordinator could
// not catch up until the longest running build has ended.
type heldEpoch struct {
	Item    raftfsm.EpochItem
	Entries logleaves.EpochEntries
}

// Code is the canonical encoding.
func (h *heldEpoch) Code(c *wire.Coder) { h.Item.Code(c); h.Entries.Code(c) }

// check verifies that the Raft entries in h are exactly those of epoch e, a stretch of entries that the transparency
// log records by its indexes and its hash chain.
func (h *heldEpoch) check(e *raftfsm.EpochItem) error {
	return logleaves.CheckEntries(h.Entries, e.First, e.Last, e.Entries, e.Before, e.Chain)
}

// held returns an unpublished epoch as an encoded heldEpoch. The error wraps fs.ErrNotExist unless the outbox has all
// of the epoch's entries.
func (o *outbox) held(epoch string) ([]byte, error) {
	missing := fmt.Errorf("epoch %q is not stored on this coordinator: %w", epoch, fs.ErrNotExist)
	n, err := strconv.ParseUint(epoch, 10, 64)
	if err != nil {
		return nil, missing
	}
	var h heldEpoch
	err = o.db.view(func(tx *bbolt.Tx) error {
		raw := tx.Bucket(bucketEpochs).Get(numberKey(n))
		if raw == nil {
			return missing
		}
		return wire.Decode(raw, &h.Item)
	})
	if err == nil {
		h.Entries, err = o.entries(h.Item.First, h.Item.Last)
	}
	if err != nil {
		return nil, err
	}
	if h.check(&h.Item) != nil {
		return nil, missing
	}
	return wire.Encode(&h), nil
}

// hold stores a peer's copy of an epoch (a stretch of Raft entries) in the outbox, where it waits until it may be
// published. hold writes to disk at once, because this node's Raft log lacks these entries and could not restore them
// after a crash.
func (o *outbox) hold(h *heldEpoch) error {
	return o.commit(func(tx *bbolt.Tx) error {
		for i := range h.Entries {
			if err := tx.Bucket(bucketEntries).Put(numberKey(h.Entries[i].Index), wire.Encode(&h.Entries[i])); err != nil {
				return err
			}
		}
		epochs, key := tx.Bucket(bucketEpochs), numberKey(h.Item.Number)
		if epochs.Get(key) != nil {
			return nil
		}
		return epochs.Put(key, wire.Encode(&h.Item))
	})
}

// readHeld decodes a peer's copy of an unpublished epoch (a stretch of Raft entries), and checks the copy against the
// epoch's leaf in the transparency log. The copy also lists the secrets that delay the epoch's publication. That list
// is not checked. A peer could shorten it to have a secret published early, but that peer could just as well leak the
// secret itself.
func readHeld(raw, leaf []byte) (*heldEpoch, error) {
	h := new(heldEpoch)
	if err := wire.Decode(raw, h); err != nil {
		return nil, err
	}
	if own, err := logleaves.EpochLeaf(&h.Item); err != nil || string(own) != string(leaf) {
		return nil, fmt.Errorf("the peer's copy of epoch %d does not match that epoch's leaf in the log", h.Item.Number)
	}
	return h, h.check(&h.Item)
}

// copyHeld copies an unpublished epoch (a stretch of Raft entries) from a peer into the outbox. It checks the copy
// against `leaf`, which is the epoch's leaf in the transparency log.
func (p *Publisher) copyHeld(ctx context.Context, epoch uint64, leaf []byte, from peerLog) error {
	raw, err := from.Read(ctx, heldPath(epoch), logleaves.MaxEpochBytes)
	if err != nil {
		return err
	}
	h, err := readHeld(raw, leaf)
	if err != nil {
		return err
	}
	return p.outbox.hold(h)
}

// completeHeld fetches the missing first entries of an unpublished epoch from a peer. They are missing if this node
// received a snapshot in the middle of that epoch.
func (p *Publisher) completeHeld(ctx context.Context) error {
	e, next, err := p.outbox.firstIncompleteEpoch(p.completed)
	p.completed = next
	if e == nil || err != nil {
		return err
	}
	leaf, err := logleaves.EpochLeaf(e)
	if err != nil {
		return err
	}
	var h *heldEpoch
	_, err = p.readPeers(ctx, heldPath(e.Number), logleaves.MaxEpochBytes, func(raw []byte) (err error) {
		h, err = readHeld(raw, leaf)
		return err
	})
	if err != nil {
		return err
	}
	return p.outbox.hold(h)
}

// firstIncompleteEpoch looks for an unpublished epoch (a stretch of Raft entries) whose first entry is missing from the
// outbox. It searches upwards from the epoch number `from`, and returns the first such epoch, or nil. `next` is the
// number at which a later search can start.
func (o *outbox) firstIncompleteEpoch(from uint64) (found *raftfsm.EpochItem, next uint64, err error) {
	next = from
	err = o.db.view(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketEpochs).Cursor()
		for k, raw := c.Seek(numberKey(from)); k != nil && found == nil; k, raw = c.Next() {
			e := new(raftfsm.EpochItem)
			if err := wire.Decode(raw, e); err != nil {
				return err
			}
			next = e.Number
			if tx.Bucket(bucketEntries).Get(numberKey(e.First)) == nil {
				found = e
			}
		}
		return nil
	})
	return found, next, err
}
