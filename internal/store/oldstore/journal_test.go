package oldstore

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"path/filepath"
	"slices"
	"testing"
)

func appendRecord(to []byte, r journalFile) []byte {
	rest := binary.LittleEndian.AppendUint16(nil, uint16(len(r.Path)))
	rest = binary.LittleEndian.AppendUint32(rest, uint32(len(r.Content)))
	rest = append(append(rest, r.Path...), r.Content...)
	return append(binary.LittleEndian.AppendUint32(to, crc32.Checksum(rest, castagnoli)), rest...)
}

// stored is what a release wrote for "a/b" with the content "text", and for an empty file.
var stored, _ = hex.DecodeString("1ad789cc030004000000612f627465787426f2c81d050000000000656d707479")

func TestWholeRecordsAreRead(t *testing.T) {
	want := []journalFile{{"a/b", []byte("text")}, {"empty", nil}}
	for cut, whole := range map[int]int{16: 0, 17: 1, len(stored) - 1: 1, len(stored): 2} {
		got := parseSegment(slices.Concat(stored[:cut], make([]byte, 20)))
		if !slices.EqualFunc(got, want[:whole], func(a, b journalFile) bool { return a.Path == b.Path && bytes.Equal(a.Content, b.Content) }) {
			t.Errorf("%d bytes are read as %q", cut, got)
		}
	}
}

// What is read of any bytes is a beginning of them, and stays below the store's directory.
func FuzzRecords(f *testing.F) {
	for cut := range len(stored) + 1 {
		f.Add(stored[:cut])
	}
	f.Add(appendRecord(nil, journalFile{Path: "../outside"}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var again []byte
		for _, r := range parseSegment(raw) {
			again = appendRecord(again, r)
			if !filepath.IsLocal(r.Path) {
				t.Errorf("it names %q", r.Path)
			}
		}
		if !bytes.HasPrefix(raw, again) {
			t.Errorf("%x is read as %x", raw, again)
		}
	})
}
