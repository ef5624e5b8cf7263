package consensus

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"gavel/internal/base/durable"
)

// zstdMagic begins a compressed snapshot. An uncompressed snapshot begins with its version, which is below 0x28.
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// compressedSnapshots is a snapshot store that compresses snapshots with zstd. It also reads the
// uncompressed snapshots of data formats up to 9. Raft sees only uncompressed bytes, so a peer of an
// earlier release can install the snapshots that raft sends.
type compressedSnapshots struct {
	raft.SnapshotStore
	dir       string       // has a directory for each snapshot
	lastBytes atomic.Int64 // the uncompressed size of the last snapshot written
}

// Create implements raft.SnapshotStore.
func (c *compressedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	file, err := c.SnapshotStore.Create(version, index, term, members, membersIndex, t)
	if err != nil {
		return nil, err
	}
	// Raft syncs the snapshot's files and its final name, but not the names in it. After a power cut, a snapshot without
	// its files would count as damage.
	if err := durable.SyncDir(filepath.Join(c.dir, file.ID()+".tmp")); err != nil {
		return nil, errors.Join(err, file.Cancel())
	}
	encoder, err := zstd.NewWriter(file, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, errors.Join(err, file.Cancel())
	}
	return &compressingSink{SnapshotSink: file, encoder: encoder, store: c}, nil
}

type compressingSink struct {
	raft.SnapshotSink
	encoder *zstd.Encoder
	store   *compressedSnapshots
	bytes   int64
}

func (s *compressingSink) Write(p []byte) (int, error) {
	n, err := s.encoder.Write(p)
	s.bytes += int64(n)
	return n, err
}

// Close may be called twice, by the state machine and by raft.
func (s *compressingSink) Close() error {
	if err := s.encoder.Close(); err != nil {
		return errors.Join(err, s.Cancel())
	}
	s.store.lastBytes.Store(s.bytes)
	err := s.SnapshotSink.Close()
	if err == nil {
		s.store.writeSum(s.ID())
	}
	return err
}

// Open implements raft.SnapshotStore. It decompresses the snapshot twice. The first pass only measures the
// uncompressed size, which raft must send to a peer before the data.
func (c *compressedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	_, r, err := c.open(id)
	if err != nil {
		return nil, nil, err
	}
	size, err := io.Copy(io.Discard, r)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, nil, fmt.Errorf("decompressing the snapshot %s: %w", id, err)
	}
	meta, r, err := c.open(id)
	if err == nil {
		meta.Size = size
	}
	return meta, r, err
}

func (c *compressedSnapshots) open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, file, err := c.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	buffered := bufio.NewReader(file)
	r := io.Reader(buffered)
	if head, _ := buffered.Peek(len(zstdMagic)); bytes.Equal(head, zstdMagic) {
		// With a concurrency of 1 the decoder starts no goroutine, so it needs no Close.
		if r, err = zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1)); err != nil {
			return nil, nil, errors.Join(err, file.Close())
		}
	}
	return meta, struct {
		io.Reader
		io.Closer
	}{r, file}, nil
}
