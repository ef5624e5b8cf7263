package image

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"io"
	"slices"
	"testing"

	"github.com/ulikunitz/xz"

	"gavel/internal/testkit/longtest"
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
	longtest.Slow(t)
	line := []byte("an archive\n")
	once := xzed(t, line, xz.WriterConfig{})
	for name, c := range map[string]struct{ packed, want []byte }{
		"plain":                 {line, line},
		"short":                 {[]byte("BZ"), []byte("BZ")},
		"nothing":               {nil, nil},
		"a tar of BZhat":        {[]byte("BZhat-is-this"), []byte("BZhat-is-this")},
		"gzip":                  {gzipped(t, line), line},
		"zstd":                  {zstandard(t, line), line},
		"zstd, a frame to skip": {append(skippable(0, []byte{1, 2, 3, 4}), zstandard(t, line)...), line},
		"zstd, frames between":  {slices.Concat(skippable(15, nil), zstandard(t, line), skippable(3, []byte("x")), zstandard(t, line)), append(slices.Clone(line), line...)},
		"bzip2":                 {unhex(t, bzip2Line), line},
		"bzip2 of nothing":      {unhex(t, bzip2Empty), nil},
		"bzip2, several":        {append(unhex(t, bzip2Line), unhex(t, bzip2Line)...), append(slices.Clone(line), line...)},
		"xz":                    {once, line},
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
