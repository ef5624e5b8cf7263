package rootfs

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
)

// source reads a layer's bytes. It remembers read errors, so that a malformed archive can
// be told from one that could not be read.
type source struct {
	ctx   context.Context
	inner io.Reader
	err   error
}

func (s *source) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		s.err = err
		return 0, err
	}
	n, err := s.inner.Read(p)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

// image applies all layers of img.
func (u *unpacker) image(ctx context.Context, img sandbox.Image) error {
	for n := range img.Layers {
		if err := u.layer(ctx, img, n); err != nil {
			return fmt.Errorf("unpacking layer %d of image %s: %w", n+1, img.Root(), err)
		}
	}
	if err := u.finish(); err != nil {
		return fmt.Errorf("unpacking image %s: %w", img.Root(), err)
	}
	return nil
}

// layer applies layer n of img. It reads the layer to its end, where the digest is checked.
func (u *unpacker) layer(ctx context.Context, img sandbox.Image, n int) error {
	r, err := img.Read(ctx, n)
	if err != nil {
		return err
	}
	defer r.Close()
	u.lower = n > 0
	if u.lower {
		u.made, u.cleared = map[entryKey]bool{}, map[uint64]bool{}
	}
	defer func() {
		for base := range u.linked {
			u.dropLinked(base)
		}
	}()
	bytes := &source{ctx: ctx, inner: r}
	err = u.archive(tar.NewReader(bytes))
	if err == nil {
		_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, bytes, u.buffer)
	}
	if bytes.err != nil {
		return bytes.err // this is the real reason, whatever error the archive reader returned
	}
	return err
}

func (u *unpacker) archive(tr *tar.Reader) error {
	last := ""
	for {
		h, err := tr.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil && !(errors.Is(err, tar.ErrInsecurePath) && h != nil) { // split checks the names instead
			return fmt.Errorf("%w: the layer is damaged or not a tar archive (last valid entry: %q): %v", sandbox.ErrRefused, last, err)
		}
		last = h.Name
		if h.Typeflag == tar.TypeXGlobalHeader {
			continue // a comment, as git writes it
		}
		if err := u.countEntry(h.Name); err != nil {
			return err
		}
		if err := u.entry(h, tr); err != nil {
			return err
		}
	}
}

// entry applies one entry.
func (u *unpacker) entry(h *tar.Header, content io.Reader) error {
	elements, err := split(h.Name)
	if err != nil {
		return err
	}
	if isAufs(elements) {
		return u.keepLinked(h, elements, content)
	}
	hides, hidden, err := whiteout(h.Name, elements)
	if err != nil {
		return err
	}
	if hides != hidesNothing {
		if h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeLink { // aufs made its whiteouts hard links to each other
			return refuseEntry(h.Name, "is named like a whiteout (a .wh. deletion marker) but is not a regular file")
		}
		return u.hide(h.Name, elements[:len(elements)-1], hides, hidden)
	}
	a, err := attributesOf(h)
	if err != nil {
		return err
	}
	if len(elements) == 0 {
		return u.rootEntry(h, a)
	}
	parent, err := u.parent(h.Name, elements[:len(elements)-1])
	if err != nil {
		return err
	}
	defer parent.close()
	base := elements[len(elements)-1]
	if err := u.checkPathLimits(h.Name, parent, base); err != nil {
		return err
	}
	kept, err := u.make(h, elements, parent, base, a, content)
	if err != nil {
		return err
	}
	if kept {
		u.mark(parent, base)
	}
	return nil
}

// rootEntry applies an entry about the root itself.
func (u *unpacker) rootEntry(h *tar.Header, a attributes) error {
	if h.Typeflag != tar.TypeDir {
		return refuseEntry(h.Name, "would replace the root directory with another kind of file")
	}
	ino, err := inode(u.root)
	if err == nil {
		err = u.setDirectory(u.root, a, ino, true)
	}
	if err != nil {
		return entryError(h.Name, "setting its attributes", err)
	}
	return nil
}

// make creates the file for a tar entry in parent, and replaces an existing one. kept is false if the entry is left
// out.
func (u *unpacker) make(h *tar.Header, elements []string, parent openedDir, base string, a attributes, content io.Reader) (kept bool, err error) {
	switch h.Typeflag {
	case tar.TypeDir:
		return true, u.directory(h.Name, parent, base, a)
	case tar.TypeReg, tar.TypeGNUSparse:
		return true, u.file(h, parent, base, a, content)
	case tar.TypeSymlink:
		return true, u.symlink(h, parent, base, a)
	case tar.TypeLink:
		return u.hardLink(h, elements, parent, base)
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
		return false, u.leaveOut(h.Name, elements, parent, base)
	}
	return false, refuseEntry(h.Name, "has the unknown type %q", h.Typeflag)
}

// leaveOut skips a tar entry that is not to be unpacked. It still removes any existing file at the entry's path,
// because the entry would have replaced that file.
func (u *unpacker) leaveOut(name string, elements []string, parent openedDir, base string) error {
	if u.leftOut == nil {
		u.leftOut = map[string]bool{}
	}
	u.leftOut[strings.Join(elements, "/")] = true
	u.leftOutCount++
	return u.clear(name, parent, base)
}

// clear removes the entry named `base` from the directory `parent`, whether it is a file, a symlink or a directory with
// content. A missing entry is no error. name is the tar entry's name, for errors.
func (u *unpacker) clear(name string, parent openedDir, base string) error {
	if err := removeAt(parent.fd, base); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("entry %q: removing the file that it replaces: %w", name, err)
	}
	return nil
}
