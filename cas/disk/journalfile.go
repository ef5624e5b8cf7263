package disk

import (
	"encoding/binary"
	"hash/crc32"
	"path/filepath"
)

// A file of a journal has one record after the other, and then zeros. A record is:
//
//	4 bytes   CRC-32C of the rest of the record
//	2 bytes   length of the path
//	4 bytes   length of the content
//	the path of a file, relative to the journal's root
//	its content
//
// Numbers are little-endian. The file's name ends with journalSuffix, which names this format.
const (
	journalSuffix    = ".1"
	recordHeadBytes  = 4 + 2 + 4
	journalDirectory = "journal"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// File is a small file that a Journal makes durable.
type File struct {
	Path    string
	Content []byte
}

// appendRecord adds the record of a file with a relative path.
func appendRecord(to []byte, f File) []byte {
	at := len(to)
	to = append(to, 0, 0, 0, 0)
	to = binary.LittleEndian.AppendUint16(to, uint16(len(f.Path)))
	to = binary.LittleEndian.AppendUint32(to, uint32(len(f.Content)))
	to = append(append(to, f.Path...), f.Content...)
	binary.LittleEndian.PutUint32(to[at:], crc32.Checksum(to[at+4:], castagnoli))
	return to
}

// parseRecords returns the files up to the first record that is not whole. Only the last write of a
// journal can be cut short, and nobody was told that it had succeeded.
func parseRecords(raw []byte) (files []File) {
	for len(raw) >= recordHeadBytes {
		pathEnd := recordHeadBytes + int64(binary.LittleEndian.Uint16(raw[4:]))
		end := pathEnd + int64(binary.LittleEndian.Uint32(raw[6:]))
		if end > int64(len(raw)) || crc32.Checksum(raw[4:end], castagnoli) != binary.LittleEndian.Uint32(raw) {
			break
		}
		f := File{string(raw[recordHeadBytes:pathEnd]), raw[pathEnd:end]}
		if !filepath.IsLocal(f.Path) {
			break
		}
		files, raw = append(files, f), raw[end:]
	}
	return files
}
