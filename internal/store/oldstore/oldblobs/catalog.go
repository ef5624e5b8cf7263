package oldblobs

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"gavel/cas"
)

// Entry is a catalog's record of one blob.
type Entry struct {
	Digest cas.Digest
	Used   time.Time
	Pack   uint64
	Offset uint32
}

// A catalog of data format 9 has one record for each change, and the last record of a blob counts:
//
//	32 bytes  SHA-256 of the blob
//	 8 bytes  its size
//	 8 bytes  its last use, in nanoseconds since 1970
//	 8 bytes  its pack
//	 4 bytes  its offset in the pack
//	 4 bytes  CRC-32C of the above
//
// Numbers are little-endian. A record whose use, pack and offset are all zero removes the blob.
const (
	recordBytes  = 64
	checkedBytes = recordBytes - 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ParseCatalog returns the blobs that a catalog lists, in any order. It skips each record that is damaged or cut short.
func ParseCatalog(raw []byte) []Entry {
	le, entries := binary.LittleEndian, map[cas.Digest]Entry{}
	for ; len(raw) >= recordBytes; raw = raw[recordBytes:] {
		d, nanos := cas.OfSum([sha256.Size]byte(raw), int64(le.Uint64(raw[32:]))), int64(le.Uint64(raw[40:]))
		e := Entry{Digest: d, Used: time.Unix(0, nanos), Pack: le.Uint64(raw[48:]), Offset: le.Uint32(raw[56:])}
		switch {
		case d.Size < 0 || crc32.Checksum(raw[:checkedBytes], castagnoli) != le.Uint32(raw[checkedBytes:]):
		case nanos == 0 && e.Pack == 0 && e.Offset == 0:
			delete(entries, d)
		default:
			entries[d] = e
		}
	}
	return slices.Collect(maps.Values(entries))
}
