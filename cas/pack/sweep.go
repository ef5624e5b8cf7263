package pack

import (
	"context"
	"encoding/hex"
	"errors"
	"os"
	"syscall"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
)

// Sweep removes the blobs without a recorded use since before, except those for whose hash keep returns
// true, which counts as a use. It returns their number and total size. Their content leaves the disk too.
func (s *Store) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	if err := s.catalog.Follow(); err != nil {
		return 0, 0, err
	}
	var kept []cas.Digest
	var unused []catalog.Key
	for _, c := range s.catalog.All() {
		if keep(hex.EncodeToString(c.Sum[:])) {
			kept = append(kept, c.Digest())
		} else if c.Time().Before(before) {
			unused = append(unused, c.Key)
		}
	}
	removals := func() (gone []catalog.Change) {
		for _, k := range unused {
			if e, ok := s.catalog.Get(k); ok && e.Time().Before(before) {
				gone = append(gone, catalog.Change{Key: k})
			}
		}
		return gone
	}
	if len(unused) > 0 {
		err = s.catalog.Update(removals)
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		err = s.catalog.Update(func() []catalog.Change { return s.makeRoom(removals()) })
	}
	for _, k := range unused {
		if _, stays := s.catalog.Get(k); !stays {
			blobs, bytes = blobs+1, bytes+k.Size
		}
	}
	s.tidying.Lock()
	defer s.tidying.Unlock()
	err = errors.Join(err, s.tidy(ctx, func(live, size int64) bool { return live < size }))
	_, recording := s.Missing(kept, time.Now())
	return blobs, bytes, errors.Join(err, recording)
}

// makeRoom removes the packs of which all blobs are to go, before the catalog says so, because a full disk has
// no room to say it. It returns gone. The catalog's lock is held.
func (s *Store) makeRoom(gone []catalog.Change) []catalog.Change {
	stay := map[uint64]int{}
	for _, c := range s.catalog.All() {
		stay[c.Pack]++
	}
	for _, c := range gone {
		e, _ := s.catalog.Get(c.Key)
		if stay[e.Pack]--; stay[e.Pack] == 0 {
			_ = os.Remove(s.path(e.Pack)) // if it stays, tidy says why
		}
	}
	return gone
}
