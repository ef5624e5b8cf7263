package xz

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"
)

func xzed(t testing.TB, p []byte, c xz.WriterConfig) []byte {
	var b bytes.Buffer
	w, err := c.NewWriter(&b)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(p); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// both reads a file with NewReader and with NewInspector. Each must give want, or its fault.
func both(t *testing.T, name string, packed, want []byte, reader, inspector Fault) {
	t.Helper()
	for x, fault := range map[*Reader]Fault{NewReader(bytes.NewReader(packed)): reader, NewInspector(bytes.NewReader(packed)): inspector} {
		got, err := io.ReadAll(x)
		var e *Error
		if fault == "" && (err != nil || !bytes.Equal(got, want)) || fault != "" && (!errors.As(err, &e) || e.Fault != fault) {
			t.Errorf("%s, inspecting %v: %d bytes, %v; want %d, %q", name, x.inspects, len(got), err, len(want), fault)
		}
	}
}

func TestWellFormedFiles(t *testing.T) {
	long := bytes.Repeat([]byte("0123456789abcdef"), 10_000)
	for name, c := range map[string]xz.WriterConfig{
		"plain": {}, "blocks": {BlockSize: 70_000}, "CRC32": {CheckSum: xz.CRC32}, "SHA-256": {CheckSum: xz.SHA256}, "no checksum": {NoCheckSum: true},
	} {
		c.DictCap = 1 << 16
		both(t, name, xzed(t, long, c), long, "", "")
	}
	both(t, "nothing", xzed(t, nil, small), nil, "", "")
	one := xzed(t, []byte("x"), small)
	both(t, "streams and padding", slices.Concat(one, make([]byte, 8), one, make([]byte, 4)), []byte("xx"), "", "")
	both(t, "the largest of levels", asking(one, 28), []byte("x"), "", "")
}

// The output of xz itself for four lines, with sizes in its headers, and with padding.
func TestAsTheToolWritesIt(t *testing.T) {
	want := strings.Repeat("an archive\n", 4)
	for options, packed := range map[string]string{
		"-9e":                 "fd377a585a000004e6d6b446020021011c00000010cf58cce0002b00125d00309b800512637543de80c4bb523eafad0000000000e1a8da3591d17d5800012e2ce4d059191fb6f37d010000000004595a",
		"-T2 --block-size=20": "fd377a585a000004e6d6b44602c01914210116003532775fe0001300115d00309b800512637543de80c4bb41ebbbd00000000000bd2bc05be1a9d6ed02c01914210116003532775fe0001300115d00328288492dcd63d4d29b889fe1c06ad0000000000075d1b86a5c53fd2a02c008042101160089741df70100036976650a005a09b7f65a14127500032d142d141c045507f5d2b1c467fb020000000004595a",
		"-C none":             "fd377a585a000000ff12d9410200210116000000742fe5a3e0002b00125d00309b800512637543de80c4bb523eafad00000000000001262cec5a80d106729e7a010000000000595a",
		"-C sha256":           "fd377a585a00000ae1fb0ca10200210116000000742fe5a3e0002b00125d00309b800512637543de80c4bb523eafad000000000043cc30adb6b59f60919553439f3ed284ce13bc6a02bc85d24b1aa275db6ad9c10001462c4b317db4189b4b9a01000000000a595a",
	} {
		raw, err := hex.DecodeString(packed)
		if err != nil {
			t.Fatal(err)
		}
		both(t, options, raw, []byte(want), "", "")
	}
}

var small = xz.WriterConfig{DictCap: 1 << 12}

// asking returns a file whose first block asks for the window with this code.
func asking(file []byte, code byte) []byte {
	file = slices.Clone(file)
	header := file[12 : 12+(int(file[12])+1)*4]
	header[bytes.Index(header, []byte{0x21, 1})+2] = code
	binary.LittleEndian.PutUint32(header[len(header)-4:], crc32.ChecksumIEEE(header[:len(header)-4]))
	return file
}

func TestDamageAndLimits(t *testing.T) {
	content := []byte("x")
	one := xzed(t, content, small) // it ends with padding, a checksum of 8 bytes, and 20 of index and footer
	for n := range one {
		if _, err := io.ReadAll(NewReader(bytes.NewReader(one[:n]))); err == nil {
			t.Errorf("the first %d of %d bytes are taken for all", n, len(one))
		}
	}
	flipped := func(at int) []byte { out := slices.Clone(one); out[at] ^= 1; return out }
	for at, fault := range map[int]Fault{8: StreamHeader, 14: BlockHeader, len(one) - 21: Checksum, len(one) - 1: Footer} {
		both(t, "a bit", flipped(at), nil, fault, fault)
	}
	both(t, "a bit of padding", flipped(len(one)-29), content, "", Padding)
	both(t, "words behind it", append(slices.Clone(one), "more"...), nil, Short, Short)
	both(t, "a window of a gigabyte", asking(one, 36), nil, Window, Window)
	if !strings.Contains(string(Window), fmt.Sprint(maxWindowBytes)) {
		t.Errorf("%q names another limit than %d", Window, maxWindowBytes)
	}
	unknown := slices.Clone(one)
	unknown[7] = checkCRC64 + 1
	binary.LittleEndian.PutUint32(unknown[8:], crc32.ChecksumIEEE(unknown[6:8]))
	both(t, "an unknown checksum", unknown, content, UnknownCheck, "")
}

// Each block makes the reader clear a window of megabytes, even if the block has only one byte.
func TestTinyBlocks(t *testing.T) {
	one := asking(xzed(t, []byte("x"), small), 22)
	tiny := slices.Concat(one[:12], bytes.Repeat(one[12:len(one)-20], 300))
	var e *Error
	if _, err := io.ReadAll(NewReader(bytes.NewReader(tiny))); !errors.As(err, &e) || e.Fault != TinyBlocks {
		t.Errorf("300 blocks of a byte: %v", err)
	}
}

func FuzzXZ(f *testing.F) {
	f.Add(xzed(f, []byte("an archive\n"), small)[len(Magic):])
	f.Add(xzed(f, bytes.Repeat([]byte("x"), 10_000), xz.WriterConfig{BlockSize: 3000, CheckSum: xz.SHA256})[len(Magic):])
	f.Fuzz(func(t *testing.T, packed []byte) {
		n, err := io.Copy(io.Discard, io.LimitReader(NewReader(bytes.NewReader(append([]byte(Magic), packed...))), 1<<20))
		if err == nil && n == 0 && len(packed) < 12 {
			t.Error("an archive of nothing has a header and an index")
		}
	})
}
