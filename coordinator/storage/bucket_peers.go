package storage

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/store/rows"
)

// A coordinator asks its peers before it asks the bucket. They answer from their rows and their memory alone.

const (
	// MirroredName is the name of the mirror store through which coordinators ask each other about blobs in the bucket. A key
	// is askNote or askContent, followed by a digest.
	MirroredName = "bucket"
	askNote      = "n"
	askContent   = "c"
	// peerTimeout is how long to wait for a peer's answer. peerRest is how long a peer is left alone after it has failed to
	// answer in time.
	peerTimeout = time.Second
	peerRest    = 30 * time.Second
	// askedAtOnce is the maximum number of keys in one call to a peer.
	askedAtOnce = 1024
)

// Mirrored returns the view through which peers query this coordinator's knowledge of the bucket. The view lists no keys,
// so the mirrors never copy it when they compare their stores.
func (s *BucketStore) Mirrored() mirror.Local { return peerView{s} }

type peerView struct{ of *BucketStore }

func (peerView) Version(string, time.Time) (uint64, error)            { return 0, nil }
func (peerView) List(context.Context, func(mirror.Stamp) error) error { return nil }
func (peerView) Put(context.Context, []mirror.Item) error             { return errors.ErrUnsupported }

// Open answers a peer's question about a blob that this coordinator knows to be in the bucket. The answer has up to
// three parts. The first is the time since the blob's recorded use, as 8 bytes of nanoseconds. The second is the
// content of the blob's local record. The third is the blob itself, if the peer asked for it and it is cached in
// memory.
func (h peerView) Open(_ context.Context, asked string, _ uint64) (io.ReadCloser, int64, error) {
	d, err := cas.ParseDigest(asked[min(1, len(asked)):])
	if err != nil {
		return nil, 0, err
	}
	r, _ := h.of.known.Get(key(d.Hash))
	if r == nil || !bytes.Equal(r.Content, h.of.content(d)) {
		return nil, 0, cas.NotFound(d)
	}
	var content []byte
	if asked[:1] == askContent {
		content, _ = h.of.small.get(d)
	}
	return mirror.Bytes(slices.Concat(binary.BigEndian.AppendUint64(nil, uint64(max(0, time.Since(r.Time)))), r.Content, content))
}

// askPeers asks the peers about some blobs, and stores their answers. It returns when one peer has answered for all blobs,
// or when all peers have replied. Errors are ignored, because the bucket is asked next.
func (s *BucketStore) askPeers(ctx context.Context, kind string, ds []cas.Digest) {
	if len(ds) == 0 {
		return
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	var calls sync.WaitGroup
	for id, peer := range s.Peers() {
		if at, was := s.slow.Load(id); was && time.Since(at.(time.Time)) < peerRest {
			continue
		}
		calls.Go(func() {
			all := true
			for rest := ds; len(rest) > 0; {
				q, began := &gavelv1.MirrorKeys{Shelf: MirroredName}, time.Now()
				for _, d := range rest[:min(len(rest), askedAtOnce)] {
					q.Keys = append(q.Keys, kind+d.String())
				}
				call, cancel := context.WithTimeout(ctx, peerTimeout)
				a, err := peer.Get(call, q)
				cancel()
				if err != nil && time.Since(began) >= peerTimeout {
					s.slow.Store(id, time.Now())
				}
				if err != nil || len(a.Items) == 0 || len(a.Items) > len(q.Keys) {
					return
				}
				for i, item := range a.Items {
					all = s.acceptPeerAnswer(rest[i], item.Content, began, kind) && all
				}
				rest = rest[len(a.Items):]
			}
			if all {
				enough()
			}
		})
	}
	calls.Wait()
}

// acceptPeerAnswer stores what a peer has said about a blob in the bucket, and reports whether the answer had the
// requested information. The argument `began` is when the call to the peer started.
//
// The answer says when the blob was last known to be in the bucket. It is rejected if that was too long ago, or if this
// coordinator has since seen a sign that the blob may have vanished.
func (s *BucketStore) acceptPeerAnswer(d cas.Digest, answer []byte, began time.Time, kind string) bool {
	if len(answer) < 8 {
		return false
	}
	age := time.Duration(binary.BigEndian.Uint64(answer))
	content, ours := bytes.CutPrefix(answer[8:], s.content(d))
	used := began.Add(-age)
	if !ours || age < 0 || age >= s.trustPeriod() || used.UnixNano() <= s.doubted.Load() || s.Lacked(d, used) {
		return false
	}
	if !s.has(d) && s.known.Put(rows.Row{Key: key(d.Hash), Content: s.content(d), Time: used}) != nil {
		return false
	}
	whole := len(content) > 0 && cas.Of(content) == d
	if whole {
		s.small.add(d, bytes.Clone(content))
	}
	return whole || kind == askNote
}
