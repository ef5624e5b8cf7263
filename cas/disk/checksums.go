package disk

import (
	"hash/crc32"
	"io"

	"gavel/cas"
	"gavel/internal/base/caches"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksums caches the CRC-32C of large blobs whose SHA-256 this process has verified. Large blobs such as compilers
// are read often, and the CRC detects a damaged file in a tenth of the time.
type checksums struct{ caches.LRU[cas.Digest, uint32] }

func newChecksums() checksums {
	c := caches.NewLRU[cas.Digest, uint32](maxChecksums)
	return checksums{c}
}

// verify is like cas.Verify, but checks only the CRC-32C if the blob's checksum is cached.
func (c checksums) verify(d cas.Digest, from io.Reader) io.Reader {
	want, known := c.Get(d)
	if !known {
		from = cas.Verify(d, from)
	}
	return &checksumReader{checksums: c, digest: d, from: from, left: d.Size, want: want, known: known}
}

// checksumReader computes the CRC-32C of a blob while it is read. It compares the result with the cached checksum, or caches
// the result if there is none.
type checksumReader struct {
	checksums checksums
	digest    cas.Digest
	from      io.Reader
	left      int64
	got, want uint32
	known     bool
	end       error // result of all later Reads
}

func (s *checksumReader) Read(p []byte) (int, error) {
	if s.end != nil {
		return 0, s.end
	}
	n, err := s.from.Read(p[:min(int64(len(p)), s.left)])
	s.got, s.left = crc32.Update(s.got, castagnoli, p[:n]), s.left-int64(n)
	switch {
	case s.left > 0 && err == io.EOF:
		s.end = cas.Mismatch(s.digest, "it is shorter than its size")
		return 0, s.end
	case s.left > 0:
		s.end = err
		return n, err
	case !s.known:
		s.checksums.Add(s.digest, s.got)
	case s.got != s.want:
		clear(p[:n])
		s.end = cas.Mismatch(s.digest, "it has changed since it was verified")
		return 0, s.end
	}
	s.end = io.EOF
	return n, nil
}
