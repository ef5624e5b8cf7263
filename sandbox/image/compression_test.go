package image

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"

	"gavel/lab/kit/part"
)

func unhex(t testing.TB, text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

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

// The output of bzip2 -c for a short text and for nothing. The standard library cannot
// write this format.
const (
	bzip2Line  = "425a68393141592653591ba7b24d0000015180001040002a6111002000310030201a6269bc4ca50fc5dc914e142406e9ec9340"
	bzip2Empty = "425a683917724538509000000000"
)

// skippable returns a zstd frame that has nothing of the content.
func skippable(kind byte, p []byte) []byte {
	frame := binary.LittleEndian.AppendUint32(nil, 0x184d2a50+uint32(kind))
	return append(binary.LittleEndian.AppendUint32(frame, uint32(len(p))), p...)
}

// Earlier, archives that docker load accepts were refused if they were compressed with xz
// or bzip2. An archive of pzstd, which begins with a frame to skip, was taken for a tar
// archive.
func TestDecompress(t *testing.T) {
	part.Slow(t)
	line := []byte("an archive\n")
	long := bytes.Repeat([]byte("0123456789abcdef"), 100_000)
	once := xzed(t, line, xz.WriterConfig{})
	for name, c := range map[string]struct{ packed, want []byte }{
		"plain":                     {line, line},
		"short":                     {[]byte("BZ"), []byte("BZ")},
		"nothing":                   {nil, nil},
		"a tar of BZhat":            {[]byte("BZhat-is-this"), []byte("BZhat-is-this")},
		"gzip":                      {gzipped(t, line), line},
		"zstd":                      {zstandard(t, line), line},
		"zstd, a frame to skip":     {append(skippable(0, []byte{1, 2, 3, 4}), zstandard(t, line)...), line},
		"zstd, frames between":      {slices.Concat(skippable(15, nil), zstandard(t, line), skippable(3, []byte("x")), zstandard(t, line)), append(slices.Clone(line), line...)},
		"bzip2":                     {unhex(t, bzip2Line), line},
		"bzip2 of nothing":          {unhex(t, bzip2Empty), nil},
		"bzip2, several":            {append(unhex(t, bzip2Line), unhex(t, bzip2Line)...), append(slices.Clone(line), line...)},
		"xz":                        {once, line},
		"xz of nothing":             {xzed(t, nil, xz.WriterConfig{}), nil},
		"xz, blocks":                {xzed(t, long, xz.WriterConfig{BlockSize: 70_000}), long},
		"xz, CRC32":                 {xzed(t, long, xz.WriterConfig{CheckSum: xz.CRC32}), long},
		"xz, SHA-256":               {xzed(t, long, xz.WriterConfig{CheckSum: xz.SHA256}), long},
		"xz, no checksum":           {xzed(t, line, xz.WriterConfig{NoCheckSum: true}), line},
		"xz, streams and padding":   {slices.Concat(once, make([]byte, 8), once, make([]byte, 4)), append(slices.Clone(line), line...)},
		"xz, the largest of levels": {xzed(t, line, xz.WriterConfig{DictCap: 64 << 20}), line},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := decompress(bytes.NewReader(c.packed))
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, c.want) {
				t.Errorf("%d bytes, %v; want %d", len(got), err, len(c.want))
			}
		})
	}
}

// The output of xz itself for four lines, with sizes in its headers, and with padding.
func TestXZAsTheToolWritesIt(t *testing.T) {
	want := strings.Repeat("an archive\n", 4)
	for options, packed := range map[string]string{
		"-9e":                 "fd377a585a000004e6d6b446020021011c00000010cf58cce0002b00125d00309b800512637543de80c4bb523eafad0000000000e1a8da3591d17d5800012e2ce4d059191fb6f37d010000000004595a",
		"-T2 --block-size=20": "fd377a585a000004e6d6b44602c01914210116003532775fe0001300115d00309b800512637543de80c4bb41ebbbd00000000000bd2bc05be1a9d6ed02c01914210116003532775fe0001300115d00328288492dcd63d4d29b889fe1c06ad0000000000075d1b86a5c53fd2a02c008042101160089741df70100036976650a005a09b7f65a14127500032d142d141c045507f5d2b1c467fb020000000004595a",
		"-C none":             "fd377a585a000000ff12d9410200210116000000742fe5a3e0002b00125d00309b800512637543de80c4bb523eafad00000000000001262cec5a80d106729e7a010000000000595a",
		"-C sha256":           "fd377a585a00000ae1fb0ca10200210116000000742fe5a3e0002b00125d00309b800512637543de80c4bb523eafad000000000043cc30adb6b59f60919553439f3ed284ce13bc6a02bc85d24b1aa275db6ad9c10001462c4b317db4189b4b9a01000000000a595a",
	} {
		if got, err := io.ReadAll(mustDecompress(t, unhex(t, packed))); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v", options, got, err)
		}
	}
}

// Damaged data must give an error, and must not make this process allocate as much memory
// as a header asks for.
func TestDamagedXZ(t *testing.T) {
	whole := xzed(t, []byte(strings.Repeat("an archive\n", 100)), xz.WriterConfig{})
	for n := range whole {
		if _, err := io.ReadAll(mustDecompress(t, whole[:n])); n >= magicBytes && err == nil {
			t.Errorf("the first %d of %d bytes are taken for all", n, len(whole))
		}
	}
	if _, err := io.ReadAll(mustDecompress(t, append(slices.Clone(whole), "more"...))); !errors.Is(err, errXZ) {
		t.Errorf("with words behind it: %v", err)
	}
	large := xzed(t, []byte("x"), xz.WriterConfig{}) // whose header then asks for a gigabyte
	header := large[12 : 12+(int(large[12])+1)*4]
	header[bytes.Index(header, []byte{0x21, 1})+2] = 36
	binary.LittleEndian.PutUint32(header[len(header)-4:], crc32.ChecksumIEEE(header[:len(header)-4]))
	if _, err := io.ReadAll(mustDecompress(t, large)); err == nil || !strings.Contains(err.Error(), "bytes of memory") {
		t.Errorf("a dictionary of a gigabyte: %v", err)
	}
}

// Each block makes the reader clear a window of megabytes, even if the block has only one
// byte.
func TestXZOfTinyBlocks(t *testing.T) {
	one := xzed(t, []byte("x"), xz.WriterConfig{DictCap: 8 << 20})
	block := one[12 : len(one)-20] // between the header and an index of one record with the footer
	tiny := append(slices.Clone(one[:12]), bytes.Repeat(block, 300)...)
	if _, err := io.ReadAll(mustDecompress(t, tiny)); err == nil || !strings.Contains(err.Error(), "much smaller") {
		t.Errorf("300 blocks of a byte: %v", err)
	}
}

func mustDecompress(t *testing.T, packed []byte) io.Reader {
	r, err := decompress(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func FuzzXZ(f *testing.F) {
	f.Add(xzed(f, []byte("an archive\n"), xz.WriterConfig{})[len(xzMagic):])
	f.Add(xzed(f, bytes.Repeat([]byte("x"), 10_000), xz.WriterConfig{BlockSize: 3000, CheckSum: xz.SHA256})[len(xzMagic):])
	f.Fuzz(func(t *testing.T, packed []byte) {
		r, err := decompress(bytes.NewReader(append([]byte(xzMagic), packed...)))
		if err != nil {
			t.Fatal(err) // it is found out while reading
		}
		n, err := io.Copy(io.Discard, io.LimitReader(r, 1<<20))
		if err == nil && n == 0 && len(packed) < 12 {
			t.Error("an archive of nothing has a header and an index")
		}
	})
}
