package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/base/machinefault"
	"gavel/internal/base/retry"
)

// scrubber repeatedly reads all blobs and transparency log tiles on this machine, and replaces damaged
// ones with copies from peers.
type scrubber struct {
	mu    sync.Mutex
	lost  map[cas.Digest]scrubbedStore // damaged blobs that no peer has sent yet; guarded by mu
	tiles error                        // why the transparency log or the archive is not repaired yet; guarded by mu
}

// scrubbedStore pairs a local store with its mirrored view, which fetches missing blobs from peers.
type scrubbedStore struct {
	here *disk.Store
	all  cas.Store
}

// scrub checks the stores, pass after pass, until ctx ends.
func (n *node) scrub(ctx context.Context) {
	s, trouble := n.stores, n.warner("the scrub could not read everything")
	pace := func(bytes int64) bool {
		return retry.Pause(ctx, time.Duration(max(bytes, scrubLeastBytes))*time.Second/scrubBytesPerSecond)
	}
	for _, damage := range s.registry.Damaged {
		n.noteDamage(damage)
	}
	for rest := scrubFirst; retry.Pause(ctx, rest); {
		if !n.catchUp.reached.Load() { // no peer could send a copy
			continue
		}
		began := time.Now()
		damaged, tiles := n.evidence.Scrub(ctx, pace)
		n.found.damaged.Add(uint64(damaged))
		tiles = errors.Join(tiles, n.scrubArchive(ctx, pace))
		n.scrubber.mu.Lock()
		n.scrubber.tiles = tiles
		n.scrubber.mu.Unlock()
		err := s.here.db.Scrub(pace)
		for _, at := range []scrubbedStore{{s.here.kept, s.served.Kept}, {s.here.imageBlobs, s.imageBlobs}, {s.here.blobs, s.served.Store}} {
			err = errors.Join(err, at.here.Scrub(ctx, pace, func(d cas.Digest) {
				n.found.damaged.Add(1)
				n.log.Error("a blob is damaged on disk, and is set aside", "blob", d.String())
				n.scrubber.lose(d, at)
				n.scrubber.fetch(ctx, d, at)
			}))
		}
		n.scrubber.mu.Lock()
		lost := maps.Clone(n.scrubber.lost)
		n.scrubber.mu.Unlock()
		for d, at := range lost {
			n.scrubber.fetch(ctx, d, at)
		}
		if ctx.Err() == nil {
			trouble(errors.Join(tiles, err))
		}
		rest = min(max(scrubRests*time.Since(began), scrubRestLeast), maxScrubRest)
		if machinefault.Is(tiles) { // the node's fault should end soon after the machine's
			rest = scrubRestLeast
		}
	}
}

func (s *scrubber) lose(d cas.Digest, at scrubbedStore) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost == nil {
		s.lost = make(map[cas.Digest]scrubbedStore)
	}
	if len(s.lost) < maxLostBlobs {
		s.lost[d] = at
	}
}

// fetch replaces a damaged blob with a peer's copy. The size in d comes from the damaged file, so the
// fetch fails if that file was truncated. The mirror then restores the blob when it next compares this
// store with the peers' stores.
func (s *scrubber) fetch(ctx context.Context, d cas.Digest, at scrubbedStore) {
	if r, err := at.all.Open(ctx, d); err == nil {
		_ = r.Close() // no need to read: Open has already copied the blob to the local store
	}
	if _, found, _ := at.here.SizeOf(d.Hash); found {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.lost, d)
	}
}

// faults describes the damage that is not repaired yet.
func (s *scrubber) faults() (all []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.lost) > 0 {
		all = append(all, fmt.Sprintf("damaged blobs of which no copy was found: %d, such as %s; its log names them", len(s.lost),
			slices.MinFunc(slices.Collect(maps.Keys(s.lost)), func(a, b cas.Digest) int { return strings.Compare(a.Hash, b.Hash) }).Hash))
	}
	if s.tiles != nil {
		all = append(all, s.tiles.Error())
	}
	return all
}
