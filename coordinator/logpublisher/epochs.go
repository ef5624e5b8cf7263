package logpublisher

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

// publishEpochs publishes the Raft entries of each epoch beside the log, as soon as they contain no secrets any more.
func (p *Publisher) publishEpochs(ctx context.Context) {
	for {
		changed := p.config.State.Changed()
		if err := errors.Join(p.publishReadyEpochs(ctx), p.completeHeld(ctx)); err != nil && ctx.Err() == nil {
			p.config.Log.Warn("showing the entries of an epoch waits", "error", err)
		}
		if !retry.Pause(ctx, epochPause) {
			return
		}
		if !retry.PauseOr(ctx, epochEvery, changed) { // the outbox may have been behind the last change
			return
		}
	}
}

// publishReadyEpochs publishes, in order, each epoch that no longer contains a secret. An epoch is a stretch of Raft
// entries that is published as one piece. publishReadyEpochs stops at the first epoch that still has a secret, because
// readers replay the epochs one after the other.
func (p *Publisher) publishReadyEpochs(ctx context.Context) error {
	if gap, err := p.outbox.hasGap(); gap || err != nil {
		return err // earlier epochs are missing, which may still have secrets
	}
	for ctx.Err() == nil {
		e, err := p.outbox.nextEpoch()
		if err != nil || e == nil || p.hasSecrets(e) {
			return err
		}
		if err := p.publishEpoch(ctx, e); err != nil {
			return fmt.Errorf("epoch %d: %w", e.Number, err)
		}
	}
	return ctx.Err()
}

func (p *Publisher) hasSecrets(e *raftfsm.EpochItem) (stands bool) {
	p.config.State.Read(func(s *raftfsm.State) {
		stands = s.Evidence().Epochs < e.Number // an epoch from a peer can be ahead of this node's state
		for _, x := range e.Secrets {
			stands = stands || s.Secret(x)
		}
	})
	return stands
}

// publishEpoch publishes the entries of one epoch, and deletes them from the outbox. If this node is missing some of them, it
// copies them from a peer.
func (p *Publisher) publishEpoch(ctx context.Context, e *raftfsm.EpochItem) error {
	entries, err := p.outbox.entries(e.First, e.Last)
	if err != nil {
		return err
	}
	raw := wire.Encode(&entries)
	if logleaves.CheckEntries(entries, e.First, e.Last, e.Entries, e.Before, e.Chain) != nil {
		raw, err = p.readPeers(ctx, logleaves.EpochPath(e.Number), logleaves.MaxEpochBytes, func(raw []byte) error {
			var entries logleaves.EpochEntries
			if err := wire.Decode(raw, &entries); err != nil {
				return err
			}
			return logleaves.CheckEntries(entries, e.First, e.Last, e.Entries, e.Before, e.Chain)
		})
		if err != nil {
			return err
		}
	}
	if err := p.log().PutFile(logleaves.EpochPath(e.Number), raw); err != nil {
		return err
	}
	return p.outbox.dropEpoch(e)
}

// nextEpoch returns the oldest epoch whose entries are not published, or nil.
func (o *outbox) nextEpoch() (e *raftfsm.EpochItem, err error) {
	err = o.db.view(func(tx *bbolt.Tx) error {
		k, raw := tx.Bucket(bucketEpochs).Cursor().First()
		if k == nil {
			return nil
		}
		e = new(raftfsm.EpochItem)
		return wire.Decode(raw, e)
	})
	if err != nil {
		return nil, fmt.Errorf("reading the evidence journal: %w", err)
	}
	return e, nil
}

// entries returns the entries from first to last that this node has.
func (o *outbox) entries(first, last uint64) (out logleaves.EpochEntries, err error) {
	err = o.db.view(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketEntries).Cursor()
		for k, raw := c.Seek(numberKey(first)); k != nil && binary.BigEndian.Uint64(k) <= last; k, raw = c.Next() {
			var e raftfsm.Entry
			if err := wire.Decode(raw, &e); err != nil {
				return err
			}
			out = append(out, e)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading the evidence journal: %w", err)
	}
	return out, nil
}

// dropEpoch deletes a published epoch and its entries from the outbox.
func (o *outbox) dropEpoch(e *raftfsm.EpochItem) error {
	err := o.db.change(func(tx *bbolt.Tx) error {
		if err := deleteBelow(tx.Bucket(bucketEntries), e.Last+1); err != nil {
			return err
		}
		return tx.Bucket(bucketEpochs).Delete(numberKey(e.Number))
	})
	if err != nil {
		return fmt.Errorf("writing the evidence journal: %w", err)
	}
	return nil
}
