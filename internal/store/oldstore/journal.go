package oldstore

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// This file reads the write-ahead journal with which earlier data formats made small files durable. After a
// power cut, such a file may exist only in the journal.

// journalDir is the directory of the segments, below that of the store.
const journalDir = "journal"

// A segment has one record after the other, and then zeros. A record is:
//
//	4 bytes   CRC-32C of the rest of the record
//	2 bytes   length of the path
//	4 bytes   length of the content
//	the path of a file, relative to the store's directory
//	its content
//
// Numbers are little-endian. The segment's name ends with suffix, which names this format.
const (
	suffix    = ".1"
	headBytes = 4 + 2 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// journalFile is a file in a segment.
type journalFile struct {
	Path    string // relative to the store's directory, and below it
	Content []byte
}

// journalSegments returns the paths of a store's segments.
func journalSegments(store string) (paths []string, err error) {
	found, err := os.ReadDir(filepath.Join(store, journalDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range found {
		if strings.HasSuffix(e.Name(), suffix) {
			paths = append(paths, filepath.Join(store, journalDir, e.Name()))
		}
	}
	return paths, err
}

// parseSegment returns the records of a segment, up to the first incomplete or damaged one. Only a journal's last write can be
// truncated, and that write was never acknowledged.
func parseSegment(raw []byte) (records []journalFile) {
	for len(raw) >= headBytes {
		pathEnd := headBytes + int64(binary.LittleEndian.Uint16(raw[4:]))
		end := pathEnd + int64(binary.LittleEndian.Uint32(raw[6:]))
		if end > int64(len(raw)) || crc32.Checksum(raw[4:end], castagnoli) != binary.LittleEndian.Uint32(raw) {
			break
		}
		r := journalFile{string(raw[headBytes:pathEnd]), raw[pathEnd:end]}
		if !filepath.IsLocal(r.Path) {
			break
		}
		records, raw = append(records, r), raw[end:]
	}
	return records
}
