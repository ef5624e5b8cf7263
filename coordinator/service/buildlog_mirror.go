package service

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/coordinator/mirror"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
)

// Mirror adds the logs to the mirror m. Call it before the logs are used.
func (l *Logs) Mirror(m *mirror.Mirror) {
	l.copies = m.Add("logs", l.Mirrored(), 0)
	l.copies.Apart = true
}

// Mirrored returns the interface through which a mirror reads and writes the logs.
func (l *Logs) Mirrored() mirror.Local { return localLogs{l} }

func logKey(id, assignment build.ID) string { return fmt.Sprintf("%x/%x", id[:], assignment[:]) }

// fetch copies the missing chunks of a log from other coordinators.
func (l *Logs) fetch(ctx context.Context, id, assignment build.ID) error {
	if l.copies == nil {
		return nil
	}
	return l.copies.Fetch(ctx, logKey(id, assignment))
}

// spread waits until a majority of the coordinators has every chunk in this coordinator's copy of a log. If the log is
// finished, they also have it on disk.
func (l *Logs) spread(ctx context.Context, w *logWriter) error {
	if err := w.syncIfFinished(); err != nil {
		return cmp.Or(l.copies.Failed(err), status.Errorf(codes.Internal, "syncing the log: %v", err))
	}
	if l.copies == nil {
		return nil
	}
	return l.copies.Spread(ctx, logKey(w.build, w.assignment))
}

// fetch copies the build's logs from other coordinators. Coordinators push new chunks to each other,
// so a fetch is needed only for chunks that did not arrive. If the fetch fails, the reader gets only
// the local chunks.
func (f *follower) fetch(ctx context.Context, running bool) {
	if f.server.Logs.copies == nil || running && time.Since(f.fetched) < logQuiet {
		return
	}
	for i := range f.build.Attempts {
		if a := &f.build.Attempts[i]; a.Round == build.RoundFirst && a.Seat == 0 {
			if err := f.server.Logs.fetch(ctx, f.build.ID, a.Lease(f.build.ID)); err != nil {
				f.server.Log.Debug("a log may be longer at other coordinators", "build", shortid.Of(f.build.ID), "why", err)
			}
		}
	}
	f.fetched = time.Now()
}

// localLogs is a mirror.Local whose keys are BUILD/ASSIGNMENT. The version of a log is the size of its complete
// chunks. If a worker sends a chunk to two coordinators, it encrypts the chunk twice. The two copies then differ
// in their bytes but not in their size, so versions stay comparable.
type localLogs struct{ logs *Logs }

// shortLogBytes is the size up to which a log is sent whole after each chunk. The peers read the rest of a longer one,
// which costs each of them a call.
const shortLogBytes = 8 << 10

var logKeys = lazyregexp.New(`^[0-9a-f]{64}/[0-9a-f]{64}$`)

// open returns the writer of a log. If the log does not exist and `create` is false, open returns cas.ErrNotFound.
func (l localLogs) open(key string, create bool) (*logWriter, error) {
	if !logKeys.MatchString(key) {
		return nil, fmt.Errorf("%.80q is not a log key", key)
	}
	both, _ := hex.DecodeString(key[:64] + key[65:])
	id, assignment := build.ID(both[:32]), build.ID(both[32:])
	if _, err := os.Lstat(l.logs.path(id, assignment)); !create && errors.Is(err, fs.ErrNotExist) {
		return nil, cas.ErrNotFound
	}
	return l.logs.writer(id, assignment)
}

func (l localLogs) Version(key string, _ time.Time) (uint64, error) {
	w, err := l.open(key, false)
	if errors.Is(err, cas.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer w.close()
	return uint64(w.size), nil
}

// Estimate implements mirror.Estimator. It is cheaper than Version, which reads the log.
func (l localLogs) Estimate(key string) uint64 {
	if logKeys.MatchString(key) {
		if info, err := os.Lstat(l.logs.pathOf(key)); err == nil {
			return uint64(info.Size())
		}
	}
	return 0
}

func (l localLogs) Open(_ context.Context, key string, from uint64) (io.ReadCloser, int64, error) {
	w, err := l.open(key, false)
	if err != nil {
		return nil, 0, err
	}
	at, size := int64(min(from, uint64(w.size))), int64(-1)
	if from == 0 && w.size <= shortLogBytes {
		size = w.size
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(w.file, at, w.size-at), w.file}, size, nil
}

func (l localLogs) Put(ctx context.Context, items []mirror.Item) error {
	for _, item := range items {
		w, err := l.open(item.Key, true)
		if err != nil {
			return err
		}
		times, _ := cas.LastUsesFrom(ctx)
		comparison := times != nil
		err = w.extend(item.From, item.Content, comparison)
		if err == nil && !comparison { // the next comparison would make a lost copy again
			err = w.syncIfFinished()
		}
		w.close()
		if err == nil && comparison {
			_ = os.Chtimes(w.path, time.Time{}, times.Of(item.Key)) // otherwise the copy only stays longer
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// extend appends to this log the chunks that it lacks, from another coordinator's copy of the log. r reads that copy,
// beginning at the byte offset `at`. Chunks that are already here are never replaced, even if the builder sent
// different ones to the other coordinator.
//
// If the store has no room, this log stays incomplete. extend then returns an error unless `optional` is set. The error
// matters because a worker discards its chunks once a majority of the coordinators has confirmed them.
func (w *logWriter) extend(at uint64, r io.Reader, optional bool) error {
	for {
		var head [4]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return unlessCut(err)
		}
		n := binary.BigEndian.Uint32(head[:])
		if n == 0 || n > maxLogChunkBytes || at > maxLogBytes {
			return nil
		}
		record := append(head[:], make([]byte, n)...)
		if _, err := io.ReadFull(r, record[len(head):]); err != nil {
			return unlessCut(err)
		}
		var refusal error
		err := w.locked(func() error {
			if err := w.catchUp(); err != nil || at != uint64(w.size) {
				return err
			}
			// The bound of one log does not apply, because the builder may have had that of a larger store.
			if room := w.logs.Room; room != nil {
				if refusal = room.AdmitLog(w.size, w.size+int64(len(record))); refusal != nil {
					return refusal
				}
			}
			return w.write(record)
		})
		if refusal != nil && optional {
			return nil
		}
		if err != nil {
			return err
		}
		at += uint64(len(record))
	}
}

func unlessCut(err error) error {
	if err == io.ErrUnexpectedEOF {
		return nil
	}
	return unlessEnd(err)
}

func (l localLogs) List(ctx context.Context, visit func(mirror.Stamp) error) error {
	return disk.Walk(ctx, l.logs.dir, func(parent string, info fs.FileInfo) error {
		key := strings.Replace(info.Name(), ".", "/", 1)
		if key == info.Name() {
			key = parent + "/" + key
		}
		if logKeys.MatchString(key) {
			return visit(mirror.Stamp{Key: key, Version: uint64(info.Size()), Used: info.ModTime()})
		}
		return nil
	})
}
