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
type counter func(n int64)

func (c counter) Write(p []byte) (int, error) {
	c(int64(len(p)))
	return len(p), nil
}

// meter counts the bytes of a scan, an upload or a download while they are read, so that progress
// is visible during one large file.
type meter struct {
	report func(Progress)

	mu       sync.Mutex
	progress Progress             // guarded by mu
	read     map[cas.Digest]int64 // the largest number of bytes read of an unfinished blob; guarded by mu
}

// start reports the total amount of work. Call it before anything is counted.
func (m *meter) start(work Progress) {
	m.progress, m.read = work, map[cas.Digest]int64{}
	m.report(work)
}

// hashed counts files and bytes that a scan has read.
func (m *meter) hashed(files int, bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.progress.HashedFiles += files
	m.progress.HashedBytes += bytes
	m.report(m.progress)
}

// watch returns a reader of r that counts the bytes read, if the blob d is large.
func (m *meter) watch(d cas.Digest, r io.Reader) io.Reader {
	if d.Size < watchedBytes {
		return r
	}
	var at int64 // bytes read in this attempt; after a broken connection there is another one
	return io.TeeReader(r, counter(func(n int64) {
		at += n
		m.mu.Lock()
		defer m.mu.Unlock()
		if more := at - m.read[d]; more > 0 {
			m.read[d] = at
			m.progress.MovedBlobBytes += more
			m.report(m.progress)
		}
	}))
}

// moved counts a blob whose transfer is complete.
func (m *meter) moved(d cas.Digest) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.progress.MovedBlobs++
	m.progress.MovedBlobBytes += d.Size - m.read[d]
	delete(m.read, d)
	m.report(m.progress)
}
