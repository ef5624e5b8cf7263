package gitcheckout

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/adler32"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

// objectName returns the path of a loose object in a .git.
func objectName(id string) string { return "objects/" + id[:2] + "/" + id[2:] }

// ObjectPath returns the path of a loose object in a work tree.
func ObjectPath(id string) string { return ".git/" + objectName(id) }

// WriteLoose writes a git loose object as an uncompressed zlib stream (RFC 1950 and 1951). It does not use
// compress/zlib, whose output may change with Go's version, because a release's inputs must never change.
func WriteLoose(to io.Writer, kind string, sizeBytes int64, content io.Reader) error {
	header := fmt.Sprintf("%s %d\x00", kind, sizeBytes)
	return WriteZlib(to, int64(len(header))+sizeBytes, io.MultiReader(strings.NewReader(header), content))
}

// WriteZlib writes content as an uncompressed zlib stream, in the form that WriteLoose uses.
func WriteZlib(to io.Writer, sizeBytes int64, content io.Reader) error {
	const blockBytes = 0xffff
	sum, le := adler32.New(), binary.LittleEndian
	in, out := io.TeeReader(content, sum), []byte{0x78, 1}
	for left := sizeBytes; left > 0; left -= blockBytes {
		n := uint16(min(left, blockBytes))
		if _, err := to.Write(le.AppendUint16(le.AppendUint16(append(out, 0), n), ^n)); err != nil {
			return err
		}
		if _, err := io.CopyN(to, in, int64(n)); err != nil {
			return err
		}
		out = nil
	}
	_, err := to.Write(sum.Sum(append(out, 1, 0, 0, 0xff, 0xff)))
	return err
}

// putExportIgnore tells git archive to skip the paths that the build does not get, because the .git lacks their content.
func (d *gitDir) putExportIgnore(index []Tracked) {
	needed, topmost := map[string]bool{".": true}, map[string]bool{}
	for _, t := range index {
		for p := t.Path; !t.Absent && !needed[p]; p = path.Dir(p) {
			needed[p] = true
		}
	}
	for _, t := range index {
		p := t.Path
		if t.Absent {
			for !needed[path.Dir(p)] {
				p = path.Dir(p)
			}
			topmost[p] = true
		}
	}
	var lines []byte
	for _, p := range slices.Sorted(maps.Keys(topmost)) {
		lines = append(lines, `"/`...)
		for _, c := range []byte(p) { // a pattern that is quoted as in C
			if strings.IndexByte(`*?[\`, c) >= 0 {
				lines = append(lines, `\\`...)
			}
			if c < ' ' || c == '"' || c == '\\' {
				lines = fmt.Appendf(lines, `\%03o`, c)
			} else {
				lines = append(lines, c)
			}
		}
		lines = append(lines, "\" export-ignore\n"...)
	}
	if len(lines) > 0 {
		d.put("info/attributes", lines)
	}
}

// deriveContent adds the files that git archive needs in a release's .git: the blobs of the uploaded files, and an
// export-ignore list of the files that were not uploaded.
func (out *Derived) deriveContent(ctx context.Context, d *gitDir, seen Seen) error {
	const blobsAtOnce = 64 // in memory
	var index []Tracked
	var ids []string
	for _, e := range d.index {
		_, uploaded := seen.Sizes[d.at+e.path]
		if _, has := seen.Sums[d.at+ObjectPath(e.id)]; has && uploaded && e.mode != modeSubmodule {
			ids = append(ids, e.id)
		}
		index = append(index, Tracked{Path: e.path, Absent: !uploaded})
	}
	d.putExportIgnore(index)
	for batch := range slices.Chunk(ids, blobsAtOnce) {
		blobs, err := d.read(ctx, batch)
		if err != nil {
			return err
		}
		for _, o := range blobs {
			id := d.putObject(o)
			out.Files[d.at+ObjectPath(id)] = digestOf(d.files[d.at+ObjectPath(id)])
			delete(d.files, d.at+ObjectPath(id))
		}
	}
	return nil
}
