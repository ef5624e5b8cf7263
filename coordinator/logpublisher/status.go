package logpublisher

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"go.etcd.io/bbolt"

	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// publishStatusLists publishes the status list, which names withdrawn results and revoked keys, beside the log. It makes a new
// list after each checkpoint. It also renews the list periodically, so that a reader can see from the signatures' times
// that the list is recent.
func (p *Publisher) publishStatusLists(ctx context.Context) {
	for {
		wait := statusEvery
		if err := p.status(ctx); err != nil && ctx.Err() == nil {
			p.config.Log.Warn("the status list waits", "error", err)
			wait = retryPause
		}
		if !retry.Pause(ctx, statusPause) || !retry.PauseOr(ctx, wait, p.shown) {
			return
		}
	}
}

// status signs a status list for the published log, collects cosignatures, and publishes the list.
func (p *Publisher) status(ctx context.Context) error {
	size := p.log().Published().Size
	if size == 0 {
		return nil
	}
	return p.statusAt(ctx, size)
}

// statusAt signs and publishes the status list for a log of `size` leaves. It fails if the log has a later event,
// because no coordinator would cosign such a list.
func (p *Publisher) statusAt(ctx context.Context, size uint64) error {
	p.listing.Lock()
	defer p.listing.Unlock()
	list, outdated, err := p.statusList(size)
	if err != nil {
		return err
	}
	if outdated {
		return fmt.Errorf("the checkpoint at log size %d is out of date: the log has newer events", size)
	}
	key := p.outbox.position().Key
	signer, err := p.clusterSigner(key)
	if err != nil {
		return fmt.Errorf("signing the status list: %w", err)
	}
	note, err := tlog.SignCheckpoint(logleaves.StatusCheckpoint(p.origin, size, list), signer.Sign, signer.Public)
	if err != nil {
		return fmt.Errorf("signing the status list: %w", err)
	}
	if note, err = p.collectCosignatures(ctx, note, logleaves.StatusOrigin(p.origin), size, key); err != nil {
		return err
	}
	raw, err := logleaves.SignedStatus(list, note)
	if err != nil {
		return err
	}
	return p.log().PutFile(logleaves.StatusPath, raw)
}

// statusList returns the list of withdrawn results and revoked keys as it was when the transparency log had `size`
// leaves. `outdated` is true if this node's log has a later event that belongs on the list.
func (p *Publisher) statusList(size uint64) (list []byte, outdated bool, err error) {
	root, err := p.log().RootAt(size)
	if err != nil {
		return nil, false, err
	}
	s := logleaves.Status{Type: logleaves.TypeStatus, Origin: p.origin, Size: size, Root: logleaves.Hex(root), Events: []logleaves.Event{}}
	events, outdated, err := p.events(0, size)
	if err != nil {
		return nil, false, err
	}
	s.Events = append(s.Events, events...)
	list, err = s.Bytes()
	return list, outdated, err
}

// events returns the events among the leaves [from, to) of this node's log. beyond is true if there are later events.
func (p *Publisher) events(from, to uint64) (list []logleaves.Event, beyond bool, err error) {
	err = p.outbox.db.view(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketEvents).Cursor()
		for k, entry := c.Seek(numberKey(from)); k != nil; k, entry = c.Next() {
			leaf := binary.BigEndian.Uint64(k)
			if leaf >= to {
				beyond = true
				return nil
			}
			list = append(list, logleaves.Event{Leaf: leaf, Entry: bytes.Clone(entry)})
		}
		return nil
	})
	if err != nil {
		return nil, false, fmt.Errorf("reading the evidence journal: %w", err)
	}
	return list, beyond, nil
}

// putTrustedRoot writes trusted_root.json, the file with the keys that verify the transparency log. The file reflects
// the first leaves of the log, and the argument `size` says how many.
func (p *Publisher) putTrustedRoot(size uint64) error {
	events, _, err := p.events(0, size)
	if err != nil {
		return err
	}
	root, err := logleaves.TrustedRoot(p.config.Genesis, events)
	if err != nil {
		return err
	}
	if err := p.log().PutFile(logleaves.TrustedRootPath, root); err != nil {
		return err
	}
	p.rooted = size
	return nil
}

// cosignStatus adds this node's signature to a status list, which names withdrawn results and revoked keys. It signs
// only if its own list for the same size of the transparency log is equal, and its log has no later event that belongs
// on the list. So a reader knows that the list was complete at the time of the signature.
func (p *Publisher) cosignStatus(ctx context.Context, note []byte) ([]byte, error) {
	origin := logleaves.StatusOrigin(p.origin)
	opened, _, err := p.verifyClusterNote(origin, note)
	if err != nil {
		return nil, fmt.Errorf("cosigning: %w", err)
	}
	if err := p.await(ctx, opened.Size); err != nil {
		return nil, err
	}
	list, outdated, err := p.statusList(opened.Size)
	if err != nil {
		return nil, err
	}
	if outdated {
		return nil, fmt.Errorf("cosigning: the status list covers only %d leaves, but the log has later events; ask again with a newer list", opened.Size)
	}
	if sha256.Sum256(list) != opened.Root {
		return nil, fmt.Errorf("%w: at log size %d, this node has a different status list", ErrInconsistent, opened.Size)
	}
	return p.cosign(origin, opened.Size, note)
}

// cosign signs a note about the transparency log, such as a checkpoint, and returns this coordinator's signature line.
// The line includes the present time. The argument `size` is the number of leaves that the note covers.
func (p *Publisher) cosign(origin string, size uint64, note []byte) ([]byte, error) {
	members, err := p.cosigners(size)
	if err != nil {
		return nil, err
	}
	self := build.MemberIndex(members, p.config.Self)
	if self < 0 {
		return nil, fmt.Errorf("cosigning: this coordinator is not in the roster for log size %d", size)
	}
	return tlog.Cosign(note, tlog.CosignerName(origin, members[self].Name), time.Now().Unix(), p.config.Signer.Sign, p.config.Signer.Public)
}

// eventsAmong returns the events among the leaves. Events are the leaves that status lists include. first is the number
// of the first leaf.
func eventsAmong(first uint64, leaves [][]byte) (events []logleaves.Event, _ error) {
	for i, raw := range leaves {
		leaf, err := logleaves.Read(raw)
		if err != nil {
			return nil, fmt.Errorf("leaf %d: %w", first+uint64(i), err)
		}
		if leaf.IsEvent() {
			events = append(events, logleaves.Event{Leaf: first + uint64(i), Entry: raw})
		}
	}
	return events, nil
}

func keepEvents(tx *bbolt.Tx, events []logleaves.Event) error {
	for _, e := range events {
		if err := tx.Bucket(bucketEvents).Put(numberKey(e.Leaf), e.Entry); err != nil {
			return err
		}
	}
	return nil
}
