package reapiserver

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/caches"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// attachedBytes limits the total size of the blobs that are attached to one build update. Each blob counts
	// attachedEntryBytes extra. The limit is small because the client may not want any of the outputs.
	attachedBytes      = 256 << 10
	attachedEntryBytes = 512
	// attachTimeout is how long a build update waits for the blobs to attach. The client fetches the missing ones itself.
	attachTimeout = time.Second
	// maxAttached is how many results a stream remembers having sent.
	maxAttached = 1024
	// maxAttaching is how many build updates of one stream may hold blobs at once. Further updates are sent without blobs,
	// so that a slow client cannot fill the coordinator's memory.
	maxAttaching = 16
)

// attacher attaches a result's small blobs to the first build update on a stream that shows the result.
type attacher struct {
	account build.ID
	store   cas.Store // as the account sees it
	// sent holds a channel for each result. The channel is closed once the result's blobs have been sent on the stream.
	sent caches.LockedLRU[[3]string, chan struct{}]
	// attaching is a semaphore with one element for each build update that holds blobs.
	attaching chan struct{}
}

func newAttacher(account build.ID, store cas.Store) attacher {
	sent := caches.NewLRU[[3]string, chan struct{}](maxAttached)
	return attacher{account, store, sent, make(chan struct{}, maxAttaching)}
}

// send sends an update about a build to the client. It attaches the blobs of the build's result, unless an earlier
// update has carried them. A client watches a build with a price twice, so two updates may be about the same result.
// The second then waits until the first has been sent with the blobs.
func (a attacher) send(ctx context.Context, m *gavelv1.Watched, send func(*gavelv1.Watched) error) error {
	v := m.Build
	sum, size := v.EarlyManifest, v.EarlyManifestBytes
	if v.Delivered {
		sum, size = v.Manifest, v.ManifestBytes
	}
	if len(sum) != len(build.ID{}) || !slices.Equal(v.Requester, a.account[:]) {
		return send(m)
	}
	own := make(chan struct{})
	defer close(own)
	if other, known, _ := a.sent.PeekOrAdd([3]string{string(v.Id), string(sum), string(v.Annex)}, own); known {
		<-other
		return send(m)
	}
	select {
	case a.attaching <- struct{}{}:
		defer func() { <-a.attaching }()
	default:
		return send(m)
	}
	lists := []cas.Digest{cas.OfSum(build.ID(sum), int64(size))}
	if len(v.Annex) == len(build.ID{}) {
		lists = append(lists, cas.OfSum(build.ID(v.Annex), int64(v.AnnexBytes)))
	}
	m.Blobs = a.read(ctx, lists)
	return send(m)
}

// read returns the blobs to attach for a result. lists holds the digest of the manifest and, optionally, of the annex.
// Blobs are added until the size limit is reached, in this order: manifest, annex, output streams, output files.
// Unreadable blobs are left out.
func (a attacher) read(ctx context.Context, lists []cas.Digest) (blobs [][]byte) {
	ctx, cancel := context.WithTimeout(ctx, attachTimeout)
	defer cancel()
	var mu sync.Mutex
	got, room := map[cas.Digest][]byte{}, int64(attachedBytes)
	fetch := func(ds []cas.Digest) {
		ds = slices.DeleteFunc(cas.Unique(ds), func(d cas.Digest) bool {
			if d.Size <= 0 || d.Size > room-attachedEntryBytes {
				return true
			}
			room -= d.Size + attachedEntryBytes
			return false
		})
		_ = cas.InProcess{Store: a.store}.Fetch(ctx, ds, func(d cas.Digest, r io.Reader) error { // the client's own read gets the error
			raw, err := io.ReadAll(r)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				got[d], blobs = raw, append(blobs, raw)
			}
			return err
		})
	}
	fetch(slices.Clone(lists))
	var named []cas.Digest
	if x, err := sideoutputs.Decode(got[lists[len(lists)-1]]); len(lists) > 1 && err == nil {
		named = x.Blobs()
	}
	if m := new(build.Manifest); wire.Decode(got[lists[0]], m) == nil {
		for _, e := range sideoutputs.Entries(m.Outputs) {
			named = append(named, e.Digest)
		}
	}
	fetch(named)
	return blobs
}
