package farmtasks

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/bbolt"

	"gavel/internal/base/caches"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// block maps the ids of some builds to their encoded records. Builds from the same period name the same workers and
// terms, so a block compresses to a third of its size.
type block map[ID][]byte

// Code is the canonical encoding.
func (b *block) Code(c *wire.Coder) {
	wire.SortedMap(c, (*map[ID][]byte)(b), archiveBlockBytes, wire.Compare32, (*wire.Coder).Bytes32,
		func(c *wire.Coder, record *[]byte) { c.Blob(record, build.MaxTranscriptBytes) })
}

func (b block) full() bool {
	size := 0
	for _, record := range b {
		size += len(record)
	}
	return size >= archiveBlockBytes
}

// blocks reads and writes the blocks of an archive. Any number of goroutines may use it.
type blocks struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
	recent  caches.LRU[uint64, unpacked]
}

// unpacked is a decoded block together with the stored bytes from which it was decoded. Both are read-only.
type unpacked struct {
	stored []byte
	block  block
}

func newBlocks() (s blocks, err error) {
	if s.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(2*archiveBlockBytes)); err != nil {
		return s, err
	}
	if s.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxArchiveBlockBytes)); err != nil {
		return s, err
	}
	s.recent = caches.NewLRU[uint64, unpacked](cachedArchiveBlocks)
	return s, nil
}

func key(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// read returns a block that the caller must not change.
func (s blocks) read(tx *bbolt.Tx, n uint64) (b block, err error) {
	stored := tx.Bucket(bucketBlocks).Get(key(n))
	if known, ok := s.recent.Get(n); ok && bytes.Equal(known.stored, stored) {
		return known.block, nil
	}
	plain, err := s.decoder.DecodeAll(stored, nil)
	if err == nil {
		err = wire.Decode(plain, &b)
	}
	if err != nil {
		return nil, fmt.Errorf("block %d is damaged: %w", n, err)
	}
	s.recent.Add(n, unpacked{bytes.Clone(stored), b})
	return b, nil
}

// blockNumberOf returns the number of the block that has a build.
func blockNumberOf(tx *bbolt.Tx, id ID) (n uint64, ok bool) {
	raw := tx.Bucket(bucketPlaces).Get(id[:])
	if len(raw) != 8 {
		return 0, false
	}
	return binary.BigEndian.Uint64(raw), true
}

// record returns a build's canonical record, or nil if the archive lacks it. It is valid during tx.
func (s blocks) record(tx *bbolt.Tx, id ID) ([]byte, error) {
	n, ok := blockNumberOf(tx, id)
	if !ok {
		return tx.Bucket(bucketBuilds).Get(id[:]), nil
	}
	b, err := s.read(tx, n)
	if err == nil && b[id] == nil {
		err = fmt.Errorf("block %d does not contain the build", n)
	}
	return b[id], err
}

// write stores builds. A build replaces its older version in that version's block, and a new build goes into the last
// block. An unreadable block is left untouched and a new one is started, so damage does not stop the archive.
func (s blocks) write(tx *bbolt.Tx, builds []*build.Build) error {
	all, changed := tx.Bucket(bucketBlocks), map[uint64]block{}
	all.FillPercent = 1 // it grows at the end
	open := func(n uint64) block {
		if b, ok := changed[n]; ok {
			return b
		}
		b, _ := s.read(tx, n) // nil if it is damaged, or if there is no block yet
		return maps.Clone(b)
	}
	for _, b := range builds {
		n, placed := blockNumberOf(tx, b.ID)
		if !placed {
			n = all.Sequence()
		}
		into := open(n)
		if into == nil || !placed && into.full() {
			var err error
			if n, err = all.NextSequence(); err != nil {
				return err
			}
			into = block{}
		}
		into[b.ID], changed[n] = wire.Encode(b), into
		if err := tx.Bucket(bucketPlaces).Put(b.ID[:], key(n)); err != nil {
			return err
		}
	}
	for _, n := range slices.Sorted(maps.Keys(changed)) {
		b := changed[n]
		if err := all.Put(key(n), s.encoder.EncodeAll(wire.Encode(&b), nil)); err != nil {
			return err
		}
	}
	return nil
}
