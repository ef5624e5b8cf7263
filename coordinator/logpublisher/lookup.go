package logpublisher

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"go.etcd.io/bbolt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Logged holds the transparency log's records about a build that a published checkpoint covers.
type Logged struct {
	Transcript  []byte
	TrustedRoot []byte                   // has every key of the cluster, for old checkpoints and new ones
	Provenances map[int]*attest.LogEntry // by attempt
	// Envelope is the summary as a raw DSSE envelope, and Summary its log entry. Both are
	// nil if the build delivered nothing.
	Envelope []byte
	Summary  *attest.LogEntry
	Manifest []byte // of the delivered result
	Status   []byte // the status list as it is served; empty before the first
}

// leaves returns how many leaves a build has.
func (p *Place) leaves() uint64 {
	if p.Summary || len(p.Attempts) == 0 {
		return uint64(len(p.Attempts)) + 1
	}
	return uint64(len(p.Attempts))
}

// Covered returns where a build's leaves are, or nil if no published checkpoint covers them yet. Unlike
// Lookup it makes no proofs, whose cost grows with the log.
func (p *Publisher) Covered(id ID) (*Place, error) {
	at, err := p.outbox.place(id)
	if at == nil {
		p.hurry()
	}
	if err != nil || at == nil || p.log().Published().Size < at.First+at.leaves() {
		return nil, err
	}
	return at, nil
}

// Logged returns how many items are durably in the log. The blobs of those items will not be needed again to derive
// their leaves. The call also makes the log append any items that it is holding back for batching.
func (p *Publisher) Logged() uint64 {
	p.hurry()
	return p.outbox.savedItems()
}

// Lookup returns what the log contains about a build, or nil if no published checkpoint
// covers it yet.
func (p *Publisher) Lookup(id ID) (*Logged, error) {
	at, err := p.outbox.place(id)
	if err != nil || at == nil {
		p.hurry()
		return nil, err
	}
	leaves := at.leaves()
	note, err := p.ReadFile("checkpoint", tlog.MaxNoteBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	c, key, err := p.verifyClusterNote(p.origin, note)
	if err != nil || c.Size < at.First+leaves {
		return nil, err
	}
	out := &Logged{Provenances: map[int]*attest.LogEntry{}}
	for i, attempt := range at.Attempts {
		if out.Provenances[int(attempt)], err = p.entry(at.First+uint64(i), c, key, note); err != nil {
			return nil, err
		}
	}
	if at.Summary {
		if out.Summary, err = p.entry(at.First+leaves-1, c, key, note); err != nil {
			return nil, err
		}
		if out.Envelope, err = p.ReadFile(logleaves.SummaryPath(id), attest.MaxBundleBytes); err != nil {
			return nil, err
		}
	}
	if out.Transcript, err = p.ReadFile(logleaves.TranscriptPath(at.Transcript), tlog.MaxFileBytes); err != nil {
		return nil, err
	}
	if at.Summary {
		t, err := build.ReadTranscript(out.Transcript, at.Transcript)
		if err != nil {
			return nil, err
		}
		content, _, _ := logleaves.DeliveredManifest(&t.Build)
		if out.Manifest, err = p.ReadFile(logleaves.ManifestPath(content), tlog.MaxFileBytes); err != nil {
			return nil, err
		}
	}
	if out.Status, err = p.ReadFile(logleaves.StatusPath, logleaves.MaxStatusBytes); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	out.TrustedRoot, err = p.ReadFile(logleaves.TrustedRootPath, tlog.MaxFileBytes)
	return out, err
}

func (p *Publisher) entry(index uint64, c *tlog.Opened, key, note []byte) (*attest.LogEntry, error) {
	id, err := tlog.LogID(p.origin, key)
	if err != nil {
		return nil, err
	}
	body, err := p.log().Entry(index)
	if err != nil {
		return nil, err
	}
	proof, err := p.log().Inclusion(index, c.Size)
	if err != nil {
		return nil, err
	}
	return &attest.LogEntry{LogID: id, Index: index, Body: body, Size: c.Size, Root: c.Root, Proof: proof, Checkpoint: note}, nil
}

// ReadFile reads a published file of this node's log. The error wraps fs.ErrNotExist if there is no such file. ReadFile
// also returns unpublished epochs, which only coordinators may see. For other readers, use tlog.ReadPublished.
func (p *Publisher) ReadFile(path string, limit int64) ([]byte, error) {
	if epoch, ok := strings.CutPrefix(path, heldPrefix); ok {
		return p.outbox.held(epoch)
	}
	return p.files.Read(context.Background(), path, limit)
}

// Files returns this node's log as readers see it.
func (p *Publisher) Files() *tlog.Dir { return p.files }

func (o *outbox) place(id ID) (at *Place, err error) {
	err = o.db.view(func(tx *bbolt.Tx) error {
		raw := tx.Bucket(bucketBuilds).Get(id[:])
		if raw == nil {
			return nil
		}
		at = new(Place)
		return wire.Decode(raw, at)
	})
	if err != nil {
		return nil, fmt.Errorf("looking for build %x in the log: %w", id, err)
	}
	return at, nil
}

// LoggedBuilds lists the builds in this node's log whose item numbers are in the range [from, to). It returns at most
// maxLoggedBuilds.
func (p *Publisher) LoggedBuilds(from, to uint64) (out []LoggedBuild, err error) {
	err = p.outbox.db.view(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketCertified).Cursor()
		for k, id := c.Seek(numberKey(from)); k != nil && len(out) < maxLoggedBuilds; k, id = c.Next() {
			b := LoggedBuild{Item: binary.BigEndian.Uint64(k), Build: ID(id)}
			if b.Item >= to {
				return nil
			}
			if err := wire.Decode(tx.Bucket(bucketBuilds).Get(id), &b.Place); err != nil {
				return err
			}
			out = append(out, b)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("listing the builds in the log: %w", err)
	}
	return out, nil
}
