package logpublisher

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"

	"go.etcd.io/bbolt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

// maxPageBytes ends a page of settled builds early. Most transcripts have some kilobytes, a few have
// megabytes.
const maxPageBytes = 4 << 20

// Settled returns the transcripts of at most limit builds of the log, the most recently logged first. It starts below
// the item number `before`, or with the newest build if before is 0. Pass `older` as `before` to get the next page. It
// is 0 after the oldest build.
//
// Settled reads the index that the outbox already keeps for Lookup and for peers, so it needs no extra writes.
func (p *Publisher) Settled(before uint64, limit int) (page []*build.Transcript, older uint64, err error) {
	builds, err := p.outbox.newest(before, limit+1)
	if err != nil {
		return nil, 0, err
	}
	size := 0
	for _, b := range builds {
		if len(page) == limit || size >= maxPageBytes {
			return page, b.Item + 1, nil
		}
		t, n, err := p.readTranscript(b.Place.Transcript)
		if err != nil {
			return nil, 0, err
		}
		page, size = append(page, t), size+n
	}
	return page, 0, nil
}

// SettledBuild returns the transcript of a build, or nil if the log does not have it.
func (p *Publisher) SettledBuild(id ID) (*build.Transcript, error) {
	at, err := p.outbox.place(id)
	if err != nil || at == nil {
		return nil, err
	}
	t, _, err := p.readTranscript(at.Transcript)
	return t, err
}

// SettledIDs returns at most limit builds of the log whose ids begin with these lower-case hex digits.
func (p *Publisher) SettledIDs(digits string, limit int) (ids []ID, err error) {
	from, err := hex.DecodeString(digits + strings.Repeat("0", len(digits)%2))
	if err != nil {
		return nil, nil // no id begins like that
	}
	err = p.outbox.db.view(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bucketBuilds).Cursor()
		for k, _ := c.Seek(from); k != nil && len(ids) < limit && strings.HasPrefix(hex.EncodeToString(k), digits); k, _ = c.Next() {
			ids = append(ids, ID(k))
		}
		return nil
	})
	return ids, err
}

func (p *Publisher) readTranscript(digest ID) (t *build.Transcript, size int, err error) {
	raw, err := p.ReadFile(logleaves.TranscriptPath(digest), build.MaxTranscriptBytes)
	if err != nil {
		return nil, 0, err
	}
	t, err = build.ReadTranscript(raw, digest)
	return t, len(raw), err
}

// newest lists builds in reverse log order. It starts below the item number `before`, or at the end if before is 0. It
// reads no other file during its transaction, because an open reader blocks the writer when the outbox grows.
func (o *outbox) newest(before uint64, limit int) (out []LoggedBuild, err error) {
	err = o.db.view(func(tx *bbolt.Tx) error {
		c, places := tx.Bucket(bucketCertified).Cursor(), tx.Bucket(bucketBuilds)
		var id []byte
		k, _ := c.Seek(numberKey(before))
		if before == 0 || k == nil {
			k, id = c.Last()
		} else {
			k, id = c.Prev()
		}
		for ; k != nil && len(out) < limit; k, id = c.Prev() {
			b := LoggedBuild{Item: binary.BigEndian.Uint64(k), Build: ID(id)}
			if err := wire.Decode(places.Get(id), &b.Place); err != nil {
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
