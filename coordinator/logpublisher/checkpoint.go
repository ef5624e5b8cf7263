package logpublisher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"go.etcd.io/bbolt"

	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// signCheckpoints publishes a checkpoint whenever the log has grown.
func (p *Publisher) signCheckpoints(ctx context.Context) {
	for {
		err := p.checkpoint(ctx)
		wait := checkpointPause
		if err != nil && ctx.Err() == nil {
			p.config.Log.Warn("the checkpoint is not published yet; the coordinator will try again", "error", err)
			p.reopen(err)
			wait = retryPause
		}
		if !retry.Pause(ctx, wait) {
			return
		}
		if err != nil {
			continue
		}
		select {
		case <-p.grown:
		case <-ctx.Done():
			return
		}
	}
}

// checkpoint signs a checkpoint of the current log, collects cosignatures, and publishes the checkpoint.
func (p *Publisher) checkpoint(ctx context.Context) error {
	at := p.outbox.position()
	if at.Leaves == p.log().Published().Size && !p.unsound.Load() {
		return nil
	}
	// After a crash the outbox follows the log in other batches, and the log has no tiles for the sizes between them.
	if at.Leaves < p.opened {
		return nil
	}
	root, err := p.log().RootAt(at.Leaves)
	if err != nil {
		return err
	}
	if err := p.recordBeforeSigning(cosigned{at.Leaves, root}); err != nil {
		return err
	}
	signer, err := p.clusterSigner(at.Key)
	if err != nil {
		return fmt.Errorf("signing the checkpoint: %w", err)
	}
	note, err := tlog.SignCheckpoint(tlog.Checkpoint{Origin: p.origin, Size: at.Leaves, Root: root}, signer.Sign, signer.Public)
	if err != nil {
		return fmt.Errorf("signing the checkpoint: %w", err)
	}
	if note, err = p.collectCosignatures(ctx, note, p.origin, at.Leaves, at.Key); err != nil {
		return err
	}
	note = p.witnessed(ctx, note)
	// Publish a status list before the first checkpoint, because gavel verify needs one for every build.
	if p.log().Published().Size == 0 {
		if err := p.statusAt(ctx, at.Leaves); err != nil {
			return err
		}
	}
	// A new key must be published in the trusted root before the first checkpoint that the key signed.
	if events, _, err := p.events(p.rooted, at.Leaves); err != nil {
		return err
	} else if len(events) > 0 {
		// Readers learn of new members and group keys from the status list, so that list must also precede the checkpoint.
		if slices.ContainsFunc(events, handsOver) {
			if err := p.statusAt(ctx, at.Leaves); err != nil {
				return err
			}
		}
		if err := p.putTrustedRoot(at.Leaves); err != nil {
			return err
		}
	}
	if err := p.log().Publish(note); err != nil {
		return fmt.Errorf("publishing the checkpoint: %w", err)
	}
	p.unsound.Store(false)
	retry.Wake(p.shown)
	return nil
}

// Unsigned counts the leaves of this node's log that no published checkpoint covers.
func (p *Publisher) Unsigned() uint64 {
	signed := p.log().Published().Size
	return max(p.outbox.position().Leaves, signed) - signed
}

// collectCosignatures collects cosignatures for a note from a majority of the coordinators. It uses the roster that applies to a log
// of `size` leaves. If this node is in that roster, its own signature comes first.
func (p *Publisher) collectCosignatures(ctx context.Context, note []byte, origin string, size uint64, clusterKey []byte) ([]byte, error) {
	members, err := p.cosigners(size)
	if err != nil {
		return nil, err
	}
	trust, revoked := logleaves.TrustIn(origin, clusterKey, members), p.revoked(members)
	if revoked[p.config.Self] {
		return nil, errors.New("this coordinator's key was revoked, so its signatures do not count; stop the node")
	}
	var lines [][]byte
	var errs []error
	if build.MemberIndex(members, p.config.Self) >= 0 {
		line, err := p.Cosign(ctx, note)
		if err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	if len(lines) < trust.Quorum {
		type answer struct {
			line []byte
			err  error
		}
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		answers := make(chan answer, len(members))
		asked := 0
		for i, m := range members {
			if m.ID == p.config.Self || revoked[m.ID] {
				continue
			}
			asked++
			go func() {
				line, err := p.config.Peers.Cosign(ctx, m.ID, note)
				if err == nil { // an invalid signature must not count towards the majority
					err = checkLine(&trust.Cosigners[i], note, line)
				}
				if err != nil {
					err = fmt.Errorf("%s: %w", m.Name, err)
				}
				answers <- answer{line, err}
			}()
		}
		for ; asked > 0 && len(lines) < trust.Quorum; asked-- {
			a := <-answers
			if a.err != nil {
				errs = append(errs, a.err)
				continue
			}
			lines = append(lines, a.line)
		}
	}
	signed, err := tlog.AddSignatures(note, lines...)
	if err != nil {
		return nil, fmt.Errorf("cosigning the checkpoint: %w", err)
	}
	if _, err := trust.Open(signed); err != nil {
		return nil, errors.Join(fmt.Errorf("cosigning the checkpoint: %w", err), errors.Join(errs...))
	}
	return signed, nil
}

// checkLine checks that line is exactly one valid signature of the note by the cosigner.
func checkLine(by *tlog.Cosigner, note, line []byte) error {
	if _, err := tlog.AddSignatures(note, line); err != nil {
		return err
	}
	return by.Verify(note, line)
}

// witnessed returns the note with the signatures of the witnesses that answer in time. A witness refuses if it has
// already signed a larger checkpoint for another coordinator.
func (p *Publisher) witnessed(ctx context.Context, note []byte) []byte {
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	lines := make([][]byte, len(p.config.Witnesses))
	var asking sync.WaitGroup
	for i, w := range p.config.Witnesses {
		asking.Go(func() {
			line, err := w.Cosign(ctx, note, p.log().Consistency)
			if conflict := new(tlog.ConflictError); errors.As(err, &conflict) && !conflict.SameSize {
				return
			}
			if err != nil {
				p.config.Log.Warn("a witness did not sign this checkpoint", "witness", w.Witness.Name, "error", err)
				return
			}
			lines[i] = line
		})
	}
	asking.Wait()
	for _, line := range lines {
		if line == nil {
			continue
		}
		if signed, err := tlog.AddSignatures(note, line); err == nil {
			note = signed
		}
	}
	return note
}

// cosigned records how far this node has vouched for its transparency log. The node has signed no checkpoint for more
// than Size leaves. Root is the log's root hash at that size.
type cosigned struct {
	Size uint64
	Root ID
}

// Code encodes or decodes c in its canonical form.
func (c *cosigned) Code(w *wire.Coder) { w.U64(&c.Size); w.Bytes32(&c.Root) }

// ErrInconsistent means that a checkpoint does not match this node's log. So either this coordinator or the sender has a
// wrong log. Keep both checkpoints as evidence.
var ErrInconsistent = errors.New("the checkpoint is not consistent with this coordinator's log")

// Cosign signs a checkpoint of the cluster's log if the checkpoint covers a prefix of this node's own log. If the
// checkpoint is ahead, Cosign waits briefly for this node to catch up. Before it signs, it records on disk how far it
// has vouched for the log.
func (p *Publisher) Cosign(ctx context.Context, note []byte) ([]byte, error) {
	if c, err := tlog.ReadUnverified(note); err == nil && c.Origin == logleaves.StatusOrigin(p.origin) {
		return p.cosignStatus(ctx, note)
	}
	opened, _, err := p.verifyClusterNote(p.origin, note)
	if err != nil {
		return nil, fmt.Errorf("cosigning: %w", err)
	}
	if err := p.await(ctx, opened.Size); err != nil {
		return nil, err
	}
	if err := p.recordBeforeSigning(cosigned{opened.Size, opened.Root}); err != nil {
		return nil, err
	}
	return p.cosign(p.origin, opened.Size, note)
}

// recordBeforeSigning checks that this node's log is consistent with a checkpoint and with every checkpoint that the node has signed
// before. It then makes sure that the outbox, and a record that covers the checkpoint, are on disk. A checkpoint may be
// signed only after recordBeforeSigning has returned nil.
func (p *Publisher) recordBeforeSigning(to cosigned) error {
	p.cosigning.Lock()
	defer p.cosigning.Unlock()
	last, err := p.outbox.lastCosigned()
	if err != nil {
		return err
	}
	for _, c := range []cosigned{last, to} {
		if c.Size == 0 {
			continue
		}
		if c.Size > p.log().Size() {
			return fmt.Errorf("%w: this node vouches for a log of %d leaves, but its log now has only %d", ErrInconsistent, c.Size, p.log().Size())
		}
		root, err := p.log().RootAt(c.Size)
		if err != nil {
			return err
		}
		if root != c.Root {
			return fmt.Errorf("%w: at log size %d, the root hash is %x on this node, but %x in the checkpoint", ErrInconsistent, c.Size, root, c.Root)
		}
	}
	if to.Size <= last.Size {
		return nil
	}
	// The whole log is bound, so that the checkpoints which the other coordinators make of it need no further commit.
	whole := cosigned{Size: p.outbox.position().Leaves}
	if whole.Root, err = p.log().RootAt(whole.Size); err != nil {
		return err
	}
	return p.outbox.setCosigned(&whole)
}

// verifyClusterNote checks that a note has the given origin and is signed by one of the cluster's keys. It returns that key.
func (p *Publisher) verifyClusterNote(origin string, note []byte) (opened *tlog.Opened, by []byte, err error) {
	for _, s := range p.config.Cluster {
		only := tlog.Trust{Origin: origin, LogKey: s.Public}
		if opened, err = only.Open(note); err == nil {
			return opened, s.Public, nil
		}
	}
	return nil, nil, err
}

// await waits until this node's log and outbox have at least `size` leaves.
func (p *Publisher) await(ctx context.Context, size uint64) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for p.outbox.position().Leaves < size {
		p.hurry()
		if !retry.Pause(ctx, awaitPause) {
			return fmt.Errorf("cosigning: the checkpoint has %d leaves, but this coordinator's log has only %d so far", size, p.outbox.position().Leaves)
		}
	}
	return nil
}

func (o *outbox) lastCosigned() (c cosigned, err error) {
	err = o.db.view(func(tx *bbolt.Tx) error {
		if raw := tx.Bucket(bucketMeta).Get(keyCosigned); raw != nil {
			return wire.Decode(raw, &c)
		}
		return nil
	})
	if err != nil {
		return c, fmt.Errorf("reading the last cosigned checkpoint: %w", err)
	}
	return c, nil
}

func (o *outbox) setCosigned(c *cosigned) error {
	err := o.commit(func(tx *bbolt.Tx) error { return tx.Bucket(bucketMeta).Put(keyCosigned, wire.Encode(c)) })
	if err != nil {
		return fmt.Errorf("saving the cosigned checkpoint: %w", err)
	}
	return nil
}
