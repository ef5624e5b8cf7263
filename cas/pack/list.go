package pack

import (
	"crypto/sha256"
	"encoding/binary"
)

// entry is a blob in a pack. In the pack's list it takes entryBytes: hash, offset and size, the
// numbers in little-endian order.
type entry struct {
	sum          [sha256.Size]byte
	offset, size uint32
}

const entryBytes = sha256.Size + 4 + 4

func (e entry) append(to []byte) []byte {
	to = append(to, e.sum[:]...)
	to = binary.LittleEndian.AppendUint32(to, e.offset)
	return binary.LittleEndian.AppendUint32(to, e.size)
}

// parseList decodes a pack's index. It skips entries that do not fit into a pack of this size, and an entry that a crash
// has cut short. An entry is verified only when its blob is read.
func parseList(list []byte, packBytes int64) (entries []entry) {
	for ; len(list) >= entryBytes; list = list[entryBytes:] {
		e := entry{
			sum:    [sha256.Size]byte(list),
			offset: binary.LittleEndian.Uint32(list[sha256.Size:]),
			size:   binary.LittleEndian.Uint32(list[sha256.Size+4:]),
		}
		if e.size > 0 && e.size <= MaxBlobBytes && int64(e.offset)+int64(e.size) <= packBytes {
			entries = append(entries, e)
		}
	}
	return entries
}
