package logarchive

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
)

// These constants describe a folder's names file, which maps file names to bundles. The file has shards+1 offsets (4
// bytes each, big-endian), which delimit the shards. The first byte of a name's SHA-256 selects its shard. A shard
// consists of sorted records and their CRC-32, which is seeded with the shard's number. So a search reads and checks
// only a few kilobytes, however many files the folder has.
const (
	namesFile = "names"
	shards    = 256
	keyBytes  = 8
	nameBytes = keyBytes + 1
)

// record is an entry of a names file: a prefix of the SHA-256 of a file's name, and the number of the file's bundle
// within the folder.
type record [nameBytes]byte

func recordOf(name string, n uint64) (r record) {
	sum := sha256.Sum256([]byte(name))
	copy(r[:keyBytes], sum[:])
	r[keyBytes] = byte(n % folderRanges)
	return r
}

func encodeNames(all []record) []byte {
	slices.SortFunc(all, func(a, b record) int { return bytes.Compare(a[:], b[:]) })
	all = slices.Compact(all)
	raw := make([]byte, 4*(shards+1))
	for shard := range shards {
		from := len(raw)
		binary.BigEndian.PutUint32(raw[4*shard:], uint32(from))
		for ; len(all) > 0 && int(all[0][0]) == shard; all = all[1:] {
			raw = append(raw, all[0][:]...)
		}
		raw = binary.BigEndian.AppendUint32(raw, crc32.Update(uint32(shard), crc32.IEEETable, raw[from:]))
	}
	binary.BigEndian.PutUint32(raw[4*shards:], uint32(len(raw)))
	return raw
}

func readShard(r io.ReaderAt, shard int) (all []record, err error) {
	offsets, err := readAt(r, 4*int64(shard), 8)
	if err != nil {
		return nil, err
	}
	from := int64(binary.BigEndian.Uint32(offsets))
	n := int64(binary.BigEndian.Uint32(offsets[4:])) - from - 4
	if n < 0 || n > maxShardBytes || n%nameBytes != 0 {
		return nil, damaged("shard %d has an invalid size of %d bytes", shard, n)
	}
	raw, err := readAt(r, from, n+4)
	if err != nil {
		return nil, err
	}
	if crc32.Update(uint32(shard), crc32.IEEETable, raw[:n]) != binary.BigEndian.Uint32(raw[n:]) {
		return nil, damaged("shard %d has a wrong checksum", shard)
	}
	for one := range slices.Chunk(raw[:n], nameBytes) {
		all = append(all, record(one))
	}
	return all, nil
}

// readNames returns the records in the shards [from, to) of a folder's names file.
func (d *Dir) readNames(folder uint64, from, to int) (all []record, err error) {
	f, info, err := d.openFile(namesPath(folder))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for shard := from; shard < to; shard++ {
		some, err := readShard(f, shard)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	if to-from == shards && info.Size() != int64(4*(shards+1)+4*shards+nameBytes*len(all)) {
		return nil, damaged("it has extra bytes after its shards")
	}
	return all, nil
}

// candidates returns the numbers of a folder's ranges whose bundles may contain the named file, the oldest first.
func (d *Dir) candidates(folder uint64, name string) (ranges []uint64, err error) {
	want := recordOf(name, 0)
	all, err := d.readNames(folder, int(want[0]), int(want[0])+1)
	if err != nil {
		return d.ranges(folder)
	}
	for _, r := range all {
		if bytes.Equal(r[:keyBytes], want[:keyBytes]) {
			ranges = append(ranges, folder*folderRanges+uint64(r[keyBytes]))
		}
	}
	return ranges, nil
}

// addNames adds the files of range n to the folder's names file. It is called before the bundle itself is in place. If
// the names file is damaged, addNames rebuilds it from the other bundles. If one of those bundles is damaged too,
// addNames removes the names file.
func (d *Dir) addNames(n uint64, names []string) error {
	folder := n / folderRanges
	all, err := d.readNames(folder, 0, shards)
	if err != nil {
		all, err = d.namesInBundles(folder, n)
	}
	if err != nil {
		if err := os.Remove(d.at(namesPath(folder))); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	for _, name := range names {
		all = append(all, recordOf(name, n))
	}
	return d.writeNames(folder, all)
}

func (d *Dir) writeNames(folder uint64, all []record) error {
	return d.write(namesPath(folder), func(w io.Writer) error { _, err := w.Write(encodeNames(all)); return err })
}

// noRange is a sentinel that matches no range's number.
const noRange = math.MaxUint64

// namesInBundles computes the records of a folder's names file from the indexes of its bundles. It skips the bundle of
// the range `but`.
func (d *Dir) namesInBundles(folder, but uint64) (all []record, err error) {
	ranges, err := d.ranges(folder)
	if err != nil {
		return nil, err
	}
	for _, n := range ranges {
		if n == but {
			continue
		}
		b, err := d.open(n, false)
		if err != nil {
			return nil, err
		}
		b.close()
		for _, name := range b.names() {
			all = append(all, recordOf(name, n))
		}
	}
	return all, nil
}
