package rootfs

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
)

// oneUserSuffix ends the name of an image's copy in which all files belong to the command's user.
const oneUserSuffix = "-one-user"

// These permission bits are added to every file and directory of an image whose files all belong to one user. That user
// can then read the whole image.
const (
	oneUserFileMode = 0o400
	oneUserDirMode  = 0o700
)

// AcquireForOneUser is like Acquire, for a sandbox with only one user. It returns a copy of the image as a process
// without root would have unpacked it, with all files owned by sandbox.UID. The first call creates the copy, which
// counts against the size limit. Only root can call it.
func (s *Store) AcquireForOneUser(ctx context.Context, root string) (dir string, release func(), err error) {
	original, releaseOriginal, err := s.Acquire(root)
	if err != nil {
		return "", nil, err
	}
	defer releaseOriginal()
	name := filepath.Base(original) + oneUserSuffix
	for { // another caller may need the room of the copy before this one holds it
		if dir, release, held := s.hold(name); held {
			return dir, release, nil
		}
		err := s.createOnce(ctx, name, func() error {
			expected, err := diskBytes(original)
			if err != nil {
				return err
			}
			return s.addImage(name, expected, func(st *staging) error { return copyForOneUser(ctx, original, st, s.opts) })
		})
		if err != nil {
			return "", nil, fmt.Errorf("copying image %s for a sandbox with one user: %w", root, err)
		}
	}
}

// copyForOneUser copies the unpacked image in the directory `from` into st, with all files owned by one user.
func copyForOneUser(ctx context.Context, from string, st *staging, opts Options) error {
	u, err := newUnpacker(st.root(), opts)
	if err != nil {
		return err
	}
	defer u.close()
	u.oneUser = true
	if err := walkForOneUser(ctx, from, u.entry); err != nil {
		return err
	}
	return u.finish()
}

// WriteLayerForOneUser writes the unpacked image in dir to w as one layer. Its files have the owners, modes and attributes
// that AcquireForOneUser gives them.
func WriteLayerForOneUser(ctx context.Context, w io.Writer, dir string) error {
	tw := tar.NewWriter(w)
	err := walkForOneUser(ctx, dir, func(h *tar.Header, content io.Reader) error {
		h.Format, h.Mode = tar.FormatPAX, h.Mode&0o7777|oneUserFileMode // other formats round times to seconds
		if h.Typeflag == tar.TypeDir {
			h.Mode |= oneUserDirMode
		}
		delete(h.PAXRecords, paxAttribute+capability)
		if err := tw.WriteHeader(h); err != nil || h.Typeflag != tar.TypeReg {
			return err
		}
		_, err := io.Copy(tw, content)
		return err
	})
	if err != nil {
		return err
	}
	return tw.Close()
}

// walkForOneUser calls entry for each file in the directory from, as if sandbox.UID owned it.
func walkForOneUser(ctx context.Context, from string, entry func(*tar.Header, io.Reader) error) error {
	first := map[uint64]string{} // the first name of each file that has several, by inode
	return filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		h, err := headerOf(path, "."+path[len(from):], first)
		if err != nil {
			return err
		}
		content := &source{ctx: ctx}
		if h.Typeflag == tar.TypeReg {
			f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NOATIME, 0) // commands can see the original's times
			if err != nil {
				return err
			}
			defer f.Close()
			content.inner = f
		}
		if err = entry(h, content); content.err != nil {
			return content.err
		}
		return err
	})
}

// headerOf returns the tar header that recreates the file at path under the given name.
func headerOf(path, name string, first map[uint64]string) (*tar.Header, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	st := info.Sys().(*syscall.Stat_t)
	h := &tar.Header{Name: name, Mode: int64(st.Mode), Uid: sandbox.UID, Gid: sandbox.UID, ModTime: info.ModTime(), PAXRecords: map[string]string{}}
	if !info.IsDir() && st.Nlink > 1 {
		if h.Linkname = first[st.Ino]; h.Linkname != "" {
			h.Typeflag = tar.TypeLink
			return h, nil
		}
		first[st.Ino] = name
	}
	switch info.Mode().Type() {
	case 0:
		h.Typeflag, h.Size = tar.TypeReg, info.Size()
	case fs.ModeDir:
		h.Typeflag = tar.TypeDir
	case fs.ModeSymlink:
		h.Typeflag = tar.TypeSymlink
		h.Linkname, err = os.Readlink(path)
		return h, err
	default: // only a person can have put it there, and the unpacker leaves it out
		h.Typeflag = tar.TypeFifo
	}
	names, err := listXattrs(path)
	for _, attribute := range names {
		value := make([]byte, 64<<10) // the kernel's XATTR_SIZE_MAX
		n, err := unix.Getxattr(path, attribute, value)
		if err != nil {
			return nil, fmt.Errorf("reading attribute %s of %s: %w", attribute, path, err)
		}
		h.PAXRecords[paxAttribute+attribute] = string(value[:n])
	}
	return h, err
}
