package worker

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"gavel/api/seal"
	"gavel/raftfsm/build"
)

// logStore stores the build logs that are not yet completely sent to the farm. Each is a file in
// dir, named after its assignment. The files outlive the assignment and the process.
type logStore struct {
	dir     string
	cluster Farm
	log     *slog.Logger
	ctx     context.Context // all sending stops when ctx ends
	stop    context.CancelFunc

	mu      sync.Mutex
	streams map[build.ID]*logStream
	sending sync.WaitGroup
}

func newLogStore(dir string, c Farm, log *slog.Logger) *logStore {
	ctx, stop := context.WithCancel(context.Background())
	return &logStore{dir: dir, cluster: c, log: log, ctx: ctx, stop: stop, streams: make(map[build.ID]*logStream)}
}

func (b *logStore) path(assignment build.ID) string {
	return filepath.Join(b.dir, hex.EncodeToString(assignment[:]))
}

// open begins the log of an assignment. If an earlier try or process left part of the log, the
// log continues after that part and `again` is true.
func (b *logStore) open(l assignment) (s *logStream, again bool, err error) {
	b.mu.Lock()
	earlier := b.streams[l.id]
	b.mu.Unlock()
	if earlier != nil {
		earlier.stop()
		<-earlier.ended
	}
	spool, err := openSpool(b.path(l.id))
	if again = err == nil; !again {
		if !errors.Is(err, fs.ErrNotExist) {
			b.log.Warn("the rest of a log is lost", "build", full(l.build), "lease", short(l.id), "why", err)
		}
		if spool, err = createSpool(b.path(l.id), logHead{Build: l.build, Lease: l.id, Key: l.logKey}); err != nil {
			return nil, false, err
		}
	}
	return b.send(spool, l.logBytes), again, nil
}

// send starts a stream that sends a log's spool file to the farm. `kept` is how many bytes of the log the farm keeps,
// or 0 for the default.
func (b *logStore) send(spool *logSpool, kept int64) *logStream {
	h := spool.head
	s := startLog(b.ctx, spool, kept,
		func(n uint64, plain []byte) ([]byte, error) { return seal.Log(h.Key, h.Build, h.Lease, n, plain) },
		func(ctx context.Context, first uint64, chunks [][]byte) (uint64, error) {
			return b.cluster.AppendLog(ctx, h.Build, h.Lease, first, chunks)
		})
	b.mu.Lock()
	defer b.mu.Unlock()
	b.streams[h.Lease] = s
	b.sending.Go(func() {
		<-s.ended
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.streams[h.Lease] == s {
			delete(b.streams, h.Lease)
		}
	})
	return s
}

// resume sends the finished logs that an earlier process left. Unfinished ones stay until
// their assignment is continued.
func (b *logStore) resume() error {
	names, err := b.names()
	if err != nil {
		return err
	}
	var failures []error
	for _, name := range names {
		spool, err := openSpool(filepath.Join(b.dir, name))
		if errors.Is(err, errOtherBoot) {
			failures = append(failures, os.Remove(filepath.Join(b.dir, name)))
			continue
		}
		if err != nil {
			failures = append(failures, err)
			continue
		}
		if !spool.whole {
			failures = append(failures, spool.close())
			continue
		}
		s := b.send(spool, 0)
		s.mu.Lock()
		s.closed = true
		s.mu.Unlock()
		s.signal()
	}
	return errors.Join(failures...)
}

// tidy deletes unfinished logs of assignments that the farm no longer lists.
func (b *logStore) tidy(now time.Time, asked map[build.ID]bool) error {
	names, err := b.names()
	if err != nil {
		return err
	}
	var failures []error
	for _, name := range names {
		if raw, err := hex.DecodeString(name); err == nil && len(raw) == len(build.ID{}) && (asked[build.ID(raw)] || b.sends(build.ID(raw))) {
			continue
		}
		path := filepath.Join(b.dir, name)
		if info, err := os.Stat(path); err == nil && now.Sub(info.ModTime()) > keptAfterSettled {
			failures = append(failures, os.Remove(path))
		}
	}
	return errors.Join(failures...)
}

func (b *logStore) sends(assignment build.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.streams[assignment] != nil
}

func (b *logStore) names() ([]string, error) {
	entries, err := os.ReadDir(b.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the log directory: %w", err)
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, nil
}

// close stops all sending. Unsent chunks stay on disk.
func (b *logStore) close() {
	b.stop()
	b.sending.Wait()
}
