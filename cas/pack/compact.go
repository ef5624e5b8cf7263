package pack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/cas"
	"gavel/cas/catalog"
	"gavel/cas/small"
)

// tidyLater frees, in the background, the packs of which half or more has been added again.
func (s *Store) tidyLater() {
	if !s.tidying.TryLock() {
		return
	}
	go func() {
		defer s.tidying.Unlock()
		if err := s.tidy(context.Background(), func(live, size int64) bool { return 2*live <= size }); err != nil {
			s.options.Log.Warn("packs take more space than they need", "dir", s.dir, "error", err)
		}
	}()
}

// tidy removes the packs that worth chooses by their live and all their bytes, after it has copied their
// live blobs to new packs. s.tidying is held.
func (s *Store) tidy(ctx context.Context, worth func(live, size int64) bool) error {
	s.replaced.Store(0)
	sizes, err := s.settled()
	if err == nil {
		err = s.catalog.Follow()
	}
	if err != nil {
		return fmt.Errorf("tidying packs: %w", err)
	}
	all, live := s.catalog.All(), map[uint64]int64{}
	for _, c := range all {
		live[c.Pack] += c.Size
	}
	var packs []uint64
	blobs := map[uint64][]catalog.Change{}
	for pack, size := range sizes {
		if worth(live[pack], size) {
			packs, blobs[pack] = append(packs, pack), nil
		}
	}
	for _, c := range all {
		if of, chosen := blobs[c.Pack]; chosen {
			blobs[c.Pack] = append(of, c)
		}
	}
	// Packs without live blobs come first and apart, which makes room on a full disk.
	slices.SortFunc(packs, func(a, b uint64) int { return cmp.Compare(live[a], live[b]) })
	for len(packs) > 0 && !s.closed.Load() {
		var moved []catalog.Change
		n, dead := 0, live[packs[0]] == 0
		for bytes := int64(0); n < len(packs) && bytes < mergedBytes && dead == (live[packs[n]] == 0); n++ {
			moved, bytes = append(moved, blobs[packs[n]]...), bytes+live[packs[n]]
		}
		if err = ctx.Err(); err == nil {
			err = s.replace(packs[:n], moved)
		}
		if err != nil {
			return fmt.Errorf("tidying packs: %w", err)
		}
		packs = packs[n:]
	}
	return nil
}

// settled returns the sizes of the packs whose writers are done, or dead. No blob comes to have a new place
// in one of these. A writer locks its pack before the first byte.
func (s *Store) settled() (map[uint64]int64, error) {
	found, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, ignoreAbsent(err)
	}
	sizes := map[uint64]int64{}
	for _, e := range found {
		name, is := strings.CutSuffix(e.Name(), packSuffix)
		pack, err := strconv.ParseUint(name, 16, 64)
		if !is || err != nil {
			continue
		}
		f, err := small.Lock(s.path(pack), os.O_RDONLY, unix.LOCK_SH|unix.LOCK_NB)
		if errors.Is(err, unix.EWOULDBLOCK) {
			continue
		}
		if err == nil {
			var info os.FileInfo
			if info, err = f.Stat(); err == nil && info.Size() > 0 {
				sizes[pack] = info.Size()
			}
			f.Close() // it was only locked
		}
		if err = ignoreAbsent(err); err != nil {
			return nil, err
		}
	}
	return sizes, nil
}

// replace copies the live blobs of packs to a new one, and removes the packs.
func (s *Store) replace(packs []uint64, live []catalog.Change) error {
	var from []catalog.Change
	var blobs []cas.Content
	for _, c := range live {
		b, err := s.read(c)
		if errors.Is(err, errLost) {
			err = s.drop(c)
		} else if err == nil {
			from, blobs = append(from, c), append(blobs, cas.Content{Digest: c.Digest(), Data: b})
		}
		if err != nil {
			return err
		}
	}
	var err error
	if len(blobs) == 0 { // what has made the packs dead must be on the disk before they go
		err = s.catalog.Commit(func() []catalog.Change { return nil })
	} else {
		err = s.write(blobs, func(to []catalog.Change) (moves []catalog.Change) {
			for i, c := range to {
				if e, _ := s.catalog.Get(c.Key); s.stillAt(from[i]) {
					c.Nanos = e.Nanos
					moves = append(moves, c)
				}
			}
			return moves
		})
	}
	for _, pack := range packs {
		if err == nil {
			err = ignoreAbsent(os.Remove(s.path(pack)))
		}
	}
	return err
}
