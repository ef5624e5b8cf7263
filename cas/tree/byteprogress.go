package tree

import (
	"io"
	"sync"

	"gavel/cas"
)

// watchedBytes is the size from which progress is reported during the transfer of a blob. Smaller
// blobs are transferred together.
const watchedBytes = 1 << 20

// counter reports the number of bytes written to it.
type counter struct{ count func(n int64) }

func (c *counter) Write(p []byte) (int, error) {
	c.count(int64(len(p)))
	return len(p), nil
}

// sending counts the bytes of an upload while they are sent, so that progress is visible during
// one large file.
type sending struct {
	report func(Progress)

	mu       sync.Mutex
	progress Progress             // guarded by mu
	read     map[cas.Digest]int64 // the largest number of bytes read of an unfinished blob; guarded by mu
}

// watch counts the bytes read of a large blob.
func (s *sending) watch(b *cas.Blob) {
	if b.Digest.Size < watchedBytes {
		return
	}
	d, open := b.Digest, b.Open
	b.Open = func() (io.ReadCloser, error) {
		r, err := open()
		if err != nil {
			return nil, err
		}
		var at int64 // bytes read in this attempt; after a broken connection there is another one
		return struct {
			io.Reader
			io.Closer
		}{io.TeeReader(r, &counter{count: func(n int64) {
			at += n
			s.mu.Lock()
			defer s.mu.Unlock()
			if more := at - s.read[d]; more > 0 {
				s.read[d] = at
				s.progress.MovedBlobBytes += more
				s.report(s.progress)
			}
		}}), r}, nil
	}
}

// sent counts a blob whose upload is complete.
func (s *sending) sent(d cas.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.MovedBlobs++
	s.progress.MovedBlobBytes += d.Size - s.read[d]
	delete(s.read, d)
	s.report(s.progress)
}
