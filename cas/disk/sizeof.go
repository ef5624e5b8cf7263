package disk

import (
	"errors"
	"io/fs"

	"gavel/cas"
	"gavel/cas/smallfile"
)

// SizeOf returns the size of the blob with a hash, if the store has it. It records no use.
func (s *Store) SizeOf(hash string) (size int64, found bool, err error) {
	d, err := cas.NewDigest(hash, 1)
	if err != nil {
		return 0, false, err
	}
	about, err := smallfile.Stat(s.path(d))
	if !errors.Is(err, fs.ErrNotExist) {
		return about.Size, err == nil, err
	}
	if s.rows == nil {
		return 0, false, nil
	}
	return s.rows.SizeOf(d.Sum())
}
