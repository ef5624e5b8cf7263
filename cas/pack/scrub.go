package pack

import (
	"cmp"
	"errors"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
)

// Scrub reads every blob without recording a use. Damaged ones leave the store, and it names them to
// damaged. pace is told the size of each blob, and ends the scrub by returning false.
func (s *Store) Scrub(pace func(bytes int64) bool, damaged func(cas.Digest)) error {
	var all []catalog.Key // so that no pause holds the catalog
	first := s.Each(func(d cas.Digest, _ time.Time) error {
		all = append(all, catalog.KeyOf(d))
		return nil
	})
	for _, k := range all {
		e, ok := s.catalog.Get(k)
		if !ok {
			continue
		}
		at, lost := catalog.Change{Key: k, Entry: e}, false
		_, err := s.read(at)
		if errors.Is(err, errLost) {
			if err = s.catalog.Follow(); err == nil && s.stillAt(at) { // another process may have moved or removed it
				err, lost = s.drop(at), true
			}
		}
		if first = cmp.Or(first, err); lost {
			damaged(at.Digest())
		}
		if !pace(int64(at.Size)) {
			break
		}
	}
	return first
}
