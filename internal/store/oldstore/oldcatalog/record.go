package oldcatalog

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"time"

	"gavel/cas"
)

// Key is a digest without pointers, which saves memory and the garbage collector's time.
type Key struct {
	Sum  [sha256.Size]byte
	Size int64
}

// KeyOf returns the key of a valid digest.
func KeyOf(d cas.Digest) Key { return Key{d.Sum(), d.Size} }

// Digest returns the blob's digest.
func (k Key) Digest() cas.Digest { return cas.OfSum(k.Sum, k.Size) }

// Entry is a catalog's value for one blob. The caller defines the meaning of its fields.
type Entry struct {
	Nanos  int64 // a time, since 1970
	Pack   uint64
	Offset uint32
}

// Time returns Nanos as a time.
func (e Entry) Time() time.Time { return time.Unix(0, e.Nanos) }

// Change sets the entry of a blob, or removes it if the Entry is zero.
type Change struct {
	Key
	Entry
}

// The file has one record for each change, and the last one of a blob counts:
//
//	32 bytes  SHA-256 of the blob
//	 8 bytes  its size
//	 8 bytes  Nanos
//	 8 bytes  Pack
//	 4 bytes  Offset
//	 4 bytes  CRC-32C of the above
//
// Numbers are little-endian.
const (
	recordBytes  = 64
	checkedBytes = recordBytes - 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (c Change) append(to []byte) []byte {
	at := len(to)
	to = append(to, c.Sum[:]...)
	to = binary.LittleEndian.AppendUint64(to, uint64(c.Size))
	to = binary.LittleEndian.AppendUint64(to, uint64(c.Nanos))
	to = binary.LittleEndian.AppendUint64(to, c.Pack)
	to = binary.LittleEndian.AppendUint32(to, c.Offset)
	return binary.LittleEndian.AppendUint32(to, crc32.Checksum(to[at:], castagnoli))
}

// parse reads the record with which raw begins. ok is false if it is damaged.
func parse(raw []byte) (c Change, ok bool) {
	c = Change{
		Key{[sha256.Size]byte(raw), int64(binary.LittleEndian.Uint64(raw[32:]))},
		Entry{int64(binary.LittleEndian.Uint64(raw[40:])), binary.LittleEndian.Uint64(raw[48:]), binary.LittleEndian.Uint32(raw[56:])},
	}
	return c, c.Size >= 0 && crc32.Checksum(raw[:checkedBytes], castagnoli) == binary.LittleEndian.Uint32(raw[checkedBytes:])
}
