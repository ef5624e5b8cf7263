package fetch

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"os"
	"slices"
	"strings"

	"gavel/cas"
)

// repacks reports whether f is the zip of a Go module that this release rewrites in a canonical form.
func (r *Release) repacks(f *File) bool {
	return r != nil && r.ByContent && len(f.Sums) > 0 && f.Sums[0].Kind == GoZip
}

// repackAll replaces the zips of Go modules by their canonical form. This is needed because go.sum hashes only the
// names and contents in a zip, so honest proxies may serve different bytes.
func (c *Client) repackAll(ctx context.Context, files []Got) error {
	var zips []*Got
	for i := range files {
		if c.Release.repacks(files[i].File) {
			zips = append(zips, &files[i])
		}
	}
	return cas.Parallel(ctx, atOnce, zips, func(_ context.Context, g *Got) error {
		stored, err := c.repack(g)
		if err != nil {
			c.Recheck(g.Digest) // the next try downloads a file that was damaged in the cache
			return g.wrapError(err)
		}
		g.Path, g.Digest = stored.Path, stored.Digest
		return nil
	})
}

func (c *Client) repack(g *Got) (Got, error) {
	f := &File{Sums: []Sum{{goStored, g.Sums[0].Hex}}}
	if stored, found := c.findCached(f); found {
		return stored, nil
	}
	in, err := zip.OpenReader(g.Path)
	if err != nil {
		return Got{}, err
	}
	defer in.Close()
	temporary, err := c.createTemp()
	if err != nil {
		return Got{}, err
	}
	defer os.Remove(temporary)
	out, err := os.Create(temporary)
	if err != nil {
		return Got{}, err
	}
	if err := errors.Join(writeStored(out, in.File), out.Close()); err != nil {
		return Got{}, err
	}
	return c.verifyAndStore(f, temporary) // which checks the new zip against go.sum
}

// writeStored writes a zip of the files, sorted by name, without compression, times, modes or comments.
func writeStored(to io.Writer, files []*zip.File) error {
	const version = 20 // 2.0, as package zip writes it
	slices.SortStableFunc(files, func(a, b *zip.File) int { return strings.Compare(a.Name, b.Name) })
	target := &struct{ io.Writer }{to}
	out, left := zip.NewWriter(target), uint64(maxModuleBytes-zipEndBytes)
	for _, f := range files {
		size, sum := f.UncompressedSize64, crc32.NewIEEE() // a zip may state zero in place of the checksum
		headers := uint64(zipHeadersBytes + 2*len(f.Name))
		if size > left || headers > left-size {
			return errors.New("the module's zip has more than 500 MiB without compression, and the go command refuses such a zip")
		}
		left -= size + headers
		if err := copyMember(sum, f); err != nil {
			return err
		}
		w, err := out.CreateRaw(&zip.FileHeader{Name: f.Name, CreatorVersion: version, ReaderVersion: version, CRC32: sum.Sum32(), CompressedSize64: size, UncompressedSize64: size})
		if err == nil {
			err = copyMember(w, f)
		}
		if err != nil {
			return err
		}
	}
	if err := out.Flush(); err != nil {
		return err
	}
	var directory bytes.Buffer
	target.Writer = &directory
	if err := out.Close(); err != nil {
		return err
	}
	if len(files) >= math.MaxUint16 {
		deferToZip64(directory.Bytes())
	}
	_, err := directory.WriteTo(to)
	return err
}

// deferToZip64 sets the size and the offset in a zip's last record to their maximum, which sends a reader to the record
// of zip64. Recipe 2 has these bytes, and package zip writes the real values.
func deferToZip64(directory []byte) {
	const sizeFromEnd = 10 // the size, the offset, and the length of an empty comment
	binary.LittleEndian.PutUint64(directory[len(directory)-sizeFromEnd:], math.MaxUint64)
}

func copyMember(to io.Writer, f *zip.File) error {
	in, err := f.Open()
	if err != nil {
		return err
	}
	defer in.Close()
	_, err = io.Copy(to, in)
	return err
}
