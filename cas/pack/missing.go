package pack

import (
	"errors"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
	"gavel/cas/small"
)

// Missing returns the digests that the store does not have, in their order. It checks the sizes of packs, not
// their contents. Of the other blobs it records a use at a time, unless one is recorded that is later or nearly
// as late. If it cannot, it fails, because a sweep could then remove a blob on which the caller counts.
func (s *Store) Missing(ds []cas.Digest, used time.Time) ([]cas.Digest, error) {
	if err := s.catalog.Follow(); err != nil || s.catalog.Len() == 0 {
		return ds, err
	}
	found, err := s.look(ds, used)
	if err != nil || len(found.changes) == 0 {
		return found.missing, err
	}
	// A sweep may be moving or removing them, so look again under its lock.
	failed := s.catalog.Update(func() []catalog.Change {
		found, err = s.look(ds, used)
		return found.changes
	})
	for pack, blobs := range found.lost {
		s.options.Log.Warn("a pack is gone or too short, so its blobs must be uploaded again", "pack", s.path(pack), "blobs", blobs)
	}
	return found.missing, errors.Join(err, failed)
}

// findings are what a look at some blobs has shown.
type findings struct {
	missing []cas.Digest
	changes []catalog.Change // uses to record, and lost blobs to remove
	lost    map[uint64]int   // how many of those each pack had
}

// look is Missing by this process's copy of the catalog, which it does not change.
func (s *Store) look(ds []cas.Digest, used time.Time) (findings, error) {
	found, sizes := findings{lost: map[uint64]int{}}, map[uint64]int64{}
	for _, d := range ds {
		var c catalog.Change
		ok := suits(d)
		if ok {
			c.Key = catalog.KeyOf(d)
			c.Entry, ok = s.catalog.Get(c.Key)
		}
		if !ok {
			found.missing = append(found.missing, d)
			continue
		}
		if _, known := sizes[c.Pack]; !known {
			about, err := small.Stat(s.path(c.Pack))
			if err = ignoreAbsent(err); err != nil {
				return findings{}, err
			}
			sizes[c.Pack] = about.Size
		}
		if int64(c.Offset)+c.Size > sizes[c.Pack] {
			found.missing, found.changes = append(found.missing, d), append(found.changes, catalog.Change{Key: c.Key})
			found.lost[c.Pack]++
		} else if s.outdated(c.Entry, used) {
			c.Nanos = used.UnixNano()
			found.changes = append(found.changes, c)
		}
	}
	return found, nil
}

func (s *Store) outdated(e catalog.Entry, used time.Time) bool {
	return s.options.RecordUse > 0 && used.Sub(e.Time()) >= s.options.RecordUse
}
