package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
)

// members are the files of an archive of images or of a layout, by their clean
// slash-separated names.
type members interface {
	// member opens a file and returns its size. The error wraps fs.ErrNotExist if there is
	// no such file.
	member(name string) (io.ReadCloser, int64, error)
}

// read returns the content of a file in an archive or layout. It fails if the file exceeds the given size.
func read(m members, name string, maximum int64) ([]byte, error) {
	r, size, err := m.member(name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if size > maximum {
		return nil, refuse("the image's %s has %d bytes; at most %d are allowed", name, size, maximum)
	}
	b, err := io.ReadAll(io.LimitReader(r, size))
	if err != nil {
		return nil, fmt.Errorf("reading the image's %s: %w", name, err)
	}
	if int64(len(b)) != size {
		return nil, refuse("the archive's %s is incomplete; create the archive again", name)
	}
	return b, nil
}

// cleanName returns the clean form of a name from a manifest. It refuses names that lead
// out of the archive.
func cleanName(name string) (string, error) {
	clean := path.Clean(name)
	if name == "" || path.IsAbs(name) || clean == "." || clean == ".." || strings.HasPrefix(clean, "../") || strings.ContainsRune(name, 0) {
		return "", refuse("the image refers to a file outside the archive, %q; create the archive again with docker save", name)
	}
	return clean, nil
}

// directory is a layout on disk. os.Root makes sure that links do not lead out of it.
type directory struct{ root *os.Root }

func (d directory) member(name string) (io.ReadCloser, int64, error) {
	info, err := d.root.Stat(name)
	if err != nil {
		return nil, 0, err
	}
	if !info.Mode().IsRegular() { // opening a fifo would wait forever
		return nil, 0, refuse("the image's %s is not a regular file", name)
	}
	f, err := d.root.Open(name)
	if err != nil {
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// tarball is an uncompressed archive, with the positions of its members.
type tarball struct {
	file  *os.File
	files map[string]span
	links map[string]string // by name, the targets of links; in old archives, equal layers are links to one file
}

type span struct{ at, size int64 }

func (t *tarball) member(name string) (io.ReadCloser, int64, error) {
	for range maxLinkHops {
		if s, ok := t.files[name]; ok {
			return io.NopCloser(io.NewSectionReader(t.file, s.at, s.size)), s.size, nil
		}
		next, ok := t.links[name]
		if !ok {
			return nil, 0, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
		}
		name = next
	}
	return nil, 0, refuse("the archive's links form a cycle at %s", name)
}

// indexTarball finds the members of the archive in f. It reads only their headers.
func indexTarball(ctx context.Context, f *os.File) (*tarball, error) {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	t := &tarball{file: f, files: map[string]span{}, links: map[string]string{}}
	tr := tar.NewReader(f)
	for count := 0; ; count++ {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		h, err := tr.Next()
		if err == io.EOF {
			return t, nil
		}
		if _, ok := errors.AsType[*fs.PathError](err); ok {
			return nil, err
		}
		if err != nil {
			return nil, refuse("the file is damaged or not a tar archive: %v; create it again with docker save", err)
		}
		if count == maxMembers {
			return nil, refuse("the archive exceeds the limit of %d files", maxMembers)
		}
		// The reader has read exactly up to the end of the header.
		at, err := f.Seek(0, io.SeekCurrent)
		if err != nil {
			return nil, err
		}
		name, err := cleanName(h.Name)
		if err != nil {
			if h.Typeflag == tar.TypeDir { // an entry such as "./" does no harm
				continue
			}
			return nil, err
		}
		switch h.Typeflag {
		case tar.TypeReg:
			if h.Size > info.Size()-at {
				return nil, refuse("the archive's %s is incomplete; create the archive again", name)
			}
			t.files[name] = span{at, h.Size}
			delete(t.links, name)
		case tar.TypeSymlink, tar.TypeLink:
			target := h.Linkname
			if h.Typeflag == tar.TypeSymlink {
				target = path.Join(path.Dir(name), target)
			}
			if target, err = cleanName(target); err != nil {
				return nil, err
			}
			t.links[name] = target
			delete(t.files, name)
		}
	}
}

// openTarball opens the archive in the file at p. If it is compressed, it is decompressed
// to a temporary file. The file stays open until the source is closed.
func openTarball(ctx context.Context, r *reader, p string) (*tarball, error) {
	f, err := os.Open(p)
	if err != nil {
		return nil, err
	}
	r.source.close = append(r.source.close, f.Close)
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, refuse("%s is not a file; to read a directory, write oci: or dir: in front of the path", p)
	}
	head := make([]byte, magicBytes)
	n, err := f.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	if compressionOf(head[:n]) != plain {
		r.progress("decompressing " + p)
		spooled, err := r.spool(ctx, f, maxArchiveBytes)
		if err != nil {
			return nil, err
		}
		if f, err = os.Open(spooled.path); err != nil {
			return nil, err
		}
		r.source.close = append(r.source.close, f.Close)
	}
	return indexTarball(ctx, f)
}

// openArchive opens an archive and finds out its form by its content.
func openArchive(ctx context.Context, r *reader, p string) error {
	t, err := openTarball(ctx, r, p)
	if err != nil {
		return err
	}
	switch {
	case t.has(dockerManifest):
		return readDockerArchive(ctx, r, t)
	case t.has(ociIndex):
		return readOCI(ctx, r, &layout{t}, "")
	}
	return refuse("the archive has no %s and no %s, so it is not an image; if it contains a root file system, unpack it and give the directory as dir:PATH", dockerManifest, ociIndex)
}

func (t *tarball) has(name string) bool {
	r, _, err := t.member(name)
	if err == nil {
		r.Close()
	}
	return err == nil
}

// plainLayer returns the Open function of a layer that is an uncompressed member.
func plainLayer(m members, name string) func(context.Context) (io.ReadCloser, error) {
	return func(context.Context) (io.ReadCloser, error) {
		r, _, err := m.member(name)
		return r, err
	}
}
