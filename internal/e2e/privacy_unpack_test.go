package e2e

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/bzip2"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

// part is something that lies inside other bytes.
type part struct {
	name    string
	data    []byte
	guessed bool // the bytes may be noise, so it is no error if they only begin like an archive
}

// format is a way in which bytes can hide other bytes.
type format struct {
	name  string
	magic string
	at    int  // the offset of the magic
	weak  bool // random bytes and text also begin with the magic
	// open returns what it could read, also with an error. Other bytes may follow the format's end.
	open func(data []byte) ([]part, error)
}

// proofMagic is followed by a version, a size of four bytes, and the deflated body.
const proofMagic = "gavel-proof\n"

var formats = []format{
	{name: "gzip", magic: "\x1f\x8b\x08", open: stream(gzip.NewReader)},
	{name: "zlib", magic: "\x78\x01", weak: true, open: stream(zlib.NewReader)},
	{name: "zlib", magic: "\x78\x5e", weak: true, open: stream(zlib.NewReader)},
	{name: "zlib", magic: "\x78\x9c", weak: true, open: stream(zlib.NewReader)},
	{name: "zlib", magic: "\x78\xda", weak: true, open: stream(zlib.NewReader)},
	{name: "zstd", magic: "\x28\xb5\x2f\xfd", open: stream(func(r io.Reader) (io.Reader, error) { return zstd.NewReader(r, zstd.WithDecoderConcurrency(1)) })},
	{name: "xz", magic: "\xfd7zXZ\x00", open: stream(xz.NewReader)},
	{name: "bzip2", magic: "1AY&SY", at: 4, open: stream(func(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil })},
	{name: "proof", magic: proofMagic, open: stream(func(r io.Reader) (io.Reader, error) {
		_, err := io.CopyN(io.Discard, r, int64(len(proofMagic)+1+4))
		return flate.NewReader(r), err
	})},
	{name: "tar", magic: "ustar", at: 257, open: openTar},
	{name: "zip", magic: "PK\x03\x04", open: openZip},
	{name: "git pack", magic: "PACK\x00\x00\x00\x02", open: openGitPack},
	{name: "7z", magic: "7z\xbc\xaf\x27\x1c", open: unsupported},
	{name: "lz4", magic: "\x04\x22\x4d\x18", open: unsupported},
	{name: "snappy", magic: "\xff\x06\x00\x00", open: unsupported},
}

// unpack returns all that lies directly inside p. It tries each format at each offset, because databases and messages
// embed other files. It fails if p as a whole has a format, and cannot be read.
func unpack(p part) (parts []part, err error) {
	for _, f := range formats {
		for from := f.at; from < len(p.data); from++ {
			i := bytes.Index(p.data[from:], []byte(f.magic))
			if i < 0 {
				break
			}
			from += i
			inside, failed := f.open(p.data[from-f.at:])
			if failed != nil && from == f.at && !f.weak && !p.guessed {
				err = errors.Join(err, fmt.Errorf("opening it as %s: %w", f.name, failed))
			}
			for _, in := range inside {
				parts = append(parts, part{strings.TrimSpace(f.name + " " + in.name), in.data, failed != nil})
			}
			if f.name == "tar" && failed == nil && from == f.at {
				break // each member has the magic again
			}
		}
	}
	return append(parts, decodeBase64(p.data)...), err
}

func stream[R io.Reader](open func(io.Reader) (R, error)) func([]byte) ([]part, error) {
	return func(data []byte) ([]part, error) {
		r, err := open(bytes.NewReader(data))
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(r)
		return []part{{data: content}}, err
	}
}

func unsupported([]byte) ([]part, error) { return nil, errors.ErrUnsupported }

func openTar(data []byte) (parts []part, err error) {
	for r := tar.NewReader(bytes.NewReader(data)); err == nil; {
		var header *tar.Header
		if header, err = r.Next(); err == io.EOF {
			return parts, nil
		} else if err == nil {
			p := part{name: header.Name}
			p.data, err = io.ReadAll(r)
			parts = append(parts, p)
		}
	}
	return parts, err
}

func openZip(data []byte) (parts []part, err error) {
	r, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, err
	}
	for _, member := range r.File {
		content, err := member.Open()
		if err != nil {
			return parts, err
		}
		data, err := io.ReadAll(content)
		parts = append(parts, part{name: member.Name, data: data})
		if err != nil {
			return parts, err
		}
	}
	return parts, nil
}

// openGitPack asks git, because a pack stores an object as its difference from another one.
func openGitPack(data []byte) ([]part, error) {
	dir, err := os.MkdirTemp("", "pack-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	c := exec.Command("sh", "-ec", "git init -q --bare .; git unpack-objects -q >/dev/null; git cat-file --batch-all-objects --batch")
	c.Dir = dir
	c.Stdin = bytes.NewReader(data)
	objects, err := c.Output()
	return []part{{data: objects}}, err
}

// minBase64Bytes is the length of the shortest run that is decoded. The encoding of a canary is longer.
const minBase64Bytes = 32

// decodeBase64 decodes each run of either alphabet of base64, also across the ends of lines. It tries all four starts,
// because the letters before an encoded text belong to its run.
func decodeBase64(data []byte) (parts []part) {
	var run []byte
	end := func() {
		for start := 0; start < 4 && len(run) >= minBase64Bytes; start++ {
			decoded, _ := base64.RawStdEncoding.AppendDecode(nil, run[start:]) // only a last letter can be left over
			parts = append(parts, part{"base64", decoded, true})
		}
		run = run[:0]
	}
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '+', c == '/':
			run = append(run, c)
		case c == '-':
			run = append(run, '+')
		case c == '_':
			run = append(run, '/')
		case c == '\n', c == '\r':
		case bytes.HasPrefix(data[i:], []byte(`\n`)): // in JSON
			i++
		default:
			end()
		}
	}
	end()
	return parts
}
