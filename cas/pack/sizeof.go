package pack

import "gavel/cas/catalog"

// SizeOf returns the size of the blob with a SHA-256 sum, if the store has it. It tries every size that a packed blob
// can have, which takes a few milliseconds however many blobs there are.
func (s *Store) SizeOf(sum [32]byte) (size int64, found bool, err error) {
	if err := s.catalog.Follow(); err != nil {
		return 0, false, err
	}
	for size = 1; size <= MaxBlobBytes; size++ {
		if _, ok := s.catalog.Get(catalog.Key{Sum: sum, Size: size}); ok {
			return size, true, nil
		}
	}
	return 0, false, nil
}
