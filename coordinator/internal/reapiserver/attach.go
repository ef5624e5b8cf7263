package reapiserver

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/annex"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// attachedBytes bounds the blobs that come with one view, each counted with attachedEntryBytes. The client may
	// want none of the outputs.
	attachedBytes      = 256 << 10
	attachedEntryBytes = 512
	// attachPatience is how long a view waits for its blobs. The client fetches those that do not come.
	attachPatience = time.Second
	// maxAttached is how many results a stream remembers having sent.
	maxAttached = 1024
	// maxAttaching is how many views of a stream may hold blobs at once. Others go without, so a client that reads
	// slowly does not fill the coordinator's memory.
	maxAttaching = 16
)

// attacher sends the small blobs of each result once on a stream, with the first view that shows the result.
type attacher struct {
	account build.ID
	store   cas.Store // as the account sees it
	// sent has a channel for each result, which is closed when its blobs are on the stream.
	sent *lru.Cache[[3]string, chan struct{}]
	// attaching has an element for each view that holds blobs.
	attaching chan struct{}
}

func newAttacher(account build.ID, store cas.Store) attacher {
	sent, _ := lru.New[[3]string, chan struct{}](maxAttached) // it fails only without a size
	return attacher{account, store, sent, make(chan struct{}, maxAttaching)}
}

// send sends a view. A priced build is watched twice, and neither view overtakes the blobs.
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

// read returns a manifest, its annex if that is the second of lists, the streams and the outputs. They get the room in
// this order. A blob that cannot be read is left out.
func (a attacher) read(ctx context.Context, lists []cas.Digest) (blobs [][]byte) {
	ctx, cancel := context.WithTimeout(ctx, attachPatience)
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
	if x, err := annex.Decode(got[lists[len(lists)-1]]); len(lists) > 1 && err == nil {
		named = x.Blobs()
	}
	if m := new(build.Manifest); wire.Decode(got[lists[0]], m) == nil {
		for _, e := range annex.Entries(m.Outputs) {
			named = append(named, e.Digest)
		}
	}
	fetch(named)
	return blobs
}
