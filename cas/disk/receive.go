package disk

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"io"

	"gavel/cas"
)

// receive copies d's content from r to f and verifies it. A goroutine writes each part while the next ones
// are read and hashed. So the total time is that of the slower of the two, not their sum.
func (s *Store) receive(ctx context.Context, d cas.Digest, r io.Reader, f file, one, other *[chunkBytes]byte) error {
	const half = chunkBytes / 2
	free, full := make(chan []byte, 4), make(chan []byte, 4)
	for _, part := range [][]byte{one[:half], one[half:], other[:half], other[half:]} {
		free <- part
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	written := make(chan error, 1)
	go func() {
		var err error
		to := s.largeBlobWriter(f)
		for part := range full {
			if err == nil {
				if _, err = to.Write(part); err != nil {
					cancel(err)
				}
			}
			free <- part
		}
		written <- err
	}()
	hash, checksum := sha256.New(), uint32(0)
	var err error
	for left := d.Size; left > 0 && err == nil; left -= half {
		part := (<-free)[:min(left, half)]
		if err = context.Cause(ctx); err == nil {
			_, err = io.ReadFull(r, part)
		}
		if err == nil {
			full <- part
			hash.Write(part)
			checksum = crc32.Update(checksum, castagnoli, part)
		}
	}
	close(full)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = cas.Mismatch(d, "it is shorter than its size")
	}
	if err := cmp.Or(<-written, err); err != nil {
		return err
	}
	if err := cas.ExpectEnd(d, r); err != nil {
		return err
	}
	if sum := [sha256.Size]byte(hash.Sum(nil)); sum != d.Sum() {
		return cas.Mismatch(d, fmt.Sprintf("it hashes to %x", sum))
	}
	s.checksums.Add(d, checksum)
	return nil
}

// largeBlobWriter wraps the file of a large blob, so that the disk starts writing before the final sync.
func (s *Store) largeBlobWriter(f file) io.Writer {
	if s.options.Cache { // it is never synced
		return f
	}
	return &writebackWriter{file: f}
}

// writebackWriter writes to a file and asks the kernel to start writeback early, so that the final sync is short.
type writebackWriter struct {
	file    file
	pending int // bytes written since the disk was last told
}

func (a *writebackWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if a.pending == writebackBytes {
			a.file.StartWriteback()
			a.pending = 0
		}
		var n int
		n, err = a.file.Write(p[written:min(len(p), written+writebackBytes-a.pending)])
		written, a.pending = written+n, a.pending+n
	}
	return written, err
}
