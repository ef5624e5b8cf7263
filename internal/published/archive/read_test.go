package archive

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func readBytes(data []byte) (*Archive, error) {
	keep := func(m Member) bool { return m.SizeBytes < 1<<20 }
	return read(context.Background(), io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), keep, (*reader).archive)
}

// entry returns a header and its content. Each edit writes text at a place of the header.
func entry(flag byte, name, content string, edits ...map[int]string) []byte {
	h := make([]byte, blockBytes)
	fields := map[int]string{0: name, 100: "0000644", 124: fmt.Sprintf("%011o", len(content)), 148: "        ", 156: string(flag), 257: "ustar\x0000"}
	for _, edit := range append([]map[int]string{fields}, edits...) {
		for at, text := range edit {
			copy(h[at:], text)
		}
	}
	sum := 0
	for _, b := range h {
		sum += int(b)
	}
	copy(h[148:], fmt.Sprintf("%06o\x00", sum))
	return slices.Concat(h, []byte(content), make([]byte, padding(int64(len(content)))))
}

func tarOf(entries ...[]byte) []byte {
	return append(slices.Concat(entries...), make([]byte, 2*blockBytes)...)
}

// pax returns a header with a record of 7 to 95 bytes.
func pax(flag byte, record string) []byte {
	return entry(flag, "pax", fmt.Sprintf("%d %s\n", len(record)+4, record))
}

func gzipped(data []byte) []byte {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	must(z.Write(data))
	must(0, z.Close())
	return out.Bytes()
}

// zipOf returns a zip with one entry, whose header edit may change.
func zipOf(content string, packed []byte, edit func(*zip.FileHeader)) []byte {
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	h := &zip.FileHeader{Name: "a.py", CRC32: crc32.ChecksumIEEE([]byte(content)), CompressedSize64: uint64(len(packed)), UncompressedSize64: uint64(len(content))}
	edit(h)
	must(must(z.CreateRaw(h)).Write(packed))
	must(0, z.Close())
	return out.Bytes()
}

func storedZip(edit func(*zip.FileHeader)) []byte { return zipOf("text", []byte("text"), edit) }

func changed(data []byte, at int, text string) []byte {
	data = slices.Clone(data)
	copy(data[at:], text)
	return data
}

// faulty returns archives by a part of their fault or error.
func faulty() map[string][]byte {
	type at = map[int]string
	a, plainZip := entry('0', "p/a", "text"), storedZip(func(*zip.FileHeader) {})
	var stream bytes.Buffer
	deflater := must(flate.NewWriter(&stream, 1))
	must(deflater.Write([]byte("text")))
	must(0, deflater.Close())
	deflate := func(h *zip.FileHeader) { h.Method = zip.Deflate }
	index := plainZip[38 : len(plainZip)-endBytes]
	twice := slices.Concat(plainZip[:38], index, index, changed(plainZip[len(plainZip)-endBytes:], 8, "\x02\x00\x02\x00\x64"))
	return map[string][]byte{
		`"p/a" twice`:                  tarOf(a, entry('0', "p//a", "")),
		"has .. in it":                 tarOf(entry('0', "p/../a", "")),
		"is absolute":                  tarOf(entry('0', "/a", "")),
		"has a backslash":              tarOf(entry('0', `p\a`, "")),
		"at different depths":          tarOf(a, entry('0', "./p/b", "")),
		`lies below "p/a"`:             tarOf(a, entry('0', "p/a/b", "")),
		`lies below "P"`:               tarOf(a, entry('2', "P", "", at{157: "x"})),
		"setuid":                       tarOf(entry('0', "a", "", at{100: "0004755"})),
		"hard link":                    tarOf(a, entry('1', "b", "", at{157: "p/a"})),
		"device":                       tarOf(entry('3', "a", "")),
		"sparse":                       tarOf(entry('S', "a", "")),
		"SCHILY.xattr":                 tarOf(pax('x', "SCHILY.xattr.user.a=b"), a),
		"global pax record":            tarOf(pax('g', "path=other"), a),
		"in its extended header":       tarOf(pax('x', "path=other"), a),
		"in its pax header":            tarOf(pax('x', "size=1024"), a),
		"line break":                   tarOf(pax('x', "comment=\n9 path=b"), a),
		"several extended headers":     tarOf(pax('x', "path=p/a"), entry('L', "long", "p/a"), a),
		"belongs to no entry":          tarOf(a, pax('x', "path=other")),
		"has the prefix":               tarOf(entry('0', "a", "", at{257: "ustar  \x00", 345: "p"})),
		"after the end of a name":      tarOf(entry('0', "a\x00\nb", "")),
		"npm skips its header":         tarOf(entry('0', "a", "", at{157: "x"})),
		"does not fit the type":        tarOf(entry('0', "a/", "text")),
		"is no file but has a size":    tarOf(entry('5', "d/", string(a))),
		"padding":                      tarOf(changed(a, 600, "x")),
		"after the end of its tar":     tarOf(a, make([]byte, blockBytes), a),
		"byte 1024 is damaged":         tarOf(a, entry('0', "b", "", at{108: "x"})),
		"ends too early":               a,
		"several gzip streams":         append(gzipped(a), gzipped(tarOf())...),
		"end of its gzip stream":       append(gzipped(tarOf(a)), 0, 1),
		"that is not unpacked":         slices.Concat([]byte("\x28\xb5\x2f\xfd\x00\x58\x01\x40\x00"), tarOf(a), []byte("\x50\x2a\x4d\x18\x05\x00\x00\x00extra")),
		"pip would install":            tarOf(entry('0', "a", string(storedZip(func(h *zip.FileHeader) { h.Name = "setup.py" })))),
		"both a tar and a zip":         tarOf(entry('0', "a", "x"+string(plainZip))),
		"limit: it has more than 1":    gzipped(gzipped(tarOf(a))),
		"limit: it unpacks to":         tarOf(entry('0', "a", "", at{124: "10000000000"})),
		"limit: a name":                tarOf(entry('L', "long", strings.Repeat("a/", 200)), a),
		"no archive":                   gzipped([]byte("text")),
		`name "b.py" in its local`:     changed(plainZip, localBytes, "b"),
		"disagrees with the index":     changed(plainZip, 22, "\x03"),
		"another checksum":             changed(plainZip, 34, "n"),
		"overlaps":                     twice,
		"does not end where":           append(slices.Clone(plainZip), 0),
		"end of its deflate stream":    zipOf("text", append(slices.Clone(stream.Bytes()), 0), deflate),
		"more bytes than the index":    zipOf("tex", stream.Bytes(), deflate),
		"fewer bytes than the index":   zipOf("texts", stream.Bytes(), deflate),
		"the mark of its own end":      zipOf(descriptorMagic, []byte(descriptorMagic), func(h *zip.FileHeader) { h.Flags = descriptorFlag }),
		"data descriptor":              changed(storedZip(func(h *zip.FileHeader) { h.Flags = descriptorFlag }), 46, "\x03"),
		"encrypted":                    storedZip(func(h *zip.FileHeader) { h.Flags = 1 }),
		"second name":                  storedZip(func(h *zip.FileHeader) { h.Extra = []byte("up\x06\x00\x01crc.b") }),
		"extra field 0x756e":           storedZip(func(h *zip.FileHeader) { h.Extra = []byte("nu\x00\x00") }),
		"programs decode it":           storedZip(func(h *zip.FileHeader) { h.Name = "é" }),
		"attributes of a directory or": storedZip(func(h *zip.FileHeader) { h.ExternalAttrs = dosDirectory }),
	}
}

func TestFaults(t *testing.T) {
	for want, data := range faulty() {
		a, err := readBytes(data)
		got := fmt.Sprint(err)
		if err == nil {
			got = strings.Join(a.Faults, "\n")
		}
		if !strings.Contains(got, want) || errors.Is(err, ErrLimit) != strings.HasPrefix(want, "limit") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestATarMayEndWithAnotherZip(t *testing.T) {
	if a := must(readBytes(tarOf(entry('0', "a.jar", string(storedZip(func(*zip.FileHeader) {})))))); len(a.Faults) > 0 {
		t.Error(a.Faults)
	}
}

func TestTwins(t *testing.T) {
	var entries [][]byte
	for _, name := range []string{"A", "a", "\u00e9", "e\u0301", "Dir/x", "dir/y", "F", "f/x"} {
		entries = append(entries, entry('0', name, ""))
	}
	a := must(readBytes(tarOf(entries...)))
	if got := fmt.Sprint(a.Twins, a.Faults); got != "[[A a] [F f/x] [e\u0301 \u00e9]] []" {
		t.Error(got)
	}
}

// An archive without a fault has the same files for Go's own readers.
func FuzzRead(f *testing.F) {
	for _, data := range faulty() {
		f.Add(data)
	}
	f.Add(tarOf(pax('x', "mtime=1.5"), entry('0', "a", "text")))
	f.Add(storedZip(func(h *zip.FileHeader) { h.Flags = descriptorFlag }))
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := readBytes(data)
		if err != nil || len(a.Faults) > 0 {
			return
		}
		check := func(name string, in io.Reader) {
			content, err := io.ReadAll(in)
			same := func(m Member) bool {
				return m.Path == filepath.ToSlash(filepath.Clean(name)) && m.SHA256 == sha256.Sum256(content)
			}
			if err == nil && !slices.ContainsFunc(a.Members, same) {
				t.Errorf("the listing lacks %q", name)
			}
		}
		if z, err := zip.NewReader(bytes.NewReader(data), int64(len(data))); err == nil && a.Zip {
			for _, file := range z.File {
				if in, err := file.Open(); err == nil && file.Mode().IsRegular() && file.ExternalAttrs>>16&typeBits != linkType {
					check(file.Name, in)
				}
			}
		}
		in := tar.NewReader(bytes.NewReader(data))
		for h, err := in.Next(); err == nil; h, err = in.Next() {
			if h.Typeflag == tar.TypeReg {
				check(h.Name, in)
			}
		}
	})
}
