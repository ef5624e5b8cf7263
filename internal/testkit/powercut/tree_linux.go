package powercut

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Tree follows what the disk has of a real directory, given all syncs below it. A sync of a file saves its content, and
// a sync of a directory saves its names. Nothing else does, which is all that POSIX promises. The file system must not
// give the number of a removed file to a new one, as tmpfs does not. A Tree is not safe for concurrent use.
type Tree struct {
	root     string
	contents map[uint64][]byte          // by inode
	names    map[uint64]map[string]file // by the inode of a directory
}

type file struct {
	inode uint64
	dir   bool
}

func fileOf(info fs.FileInfo) file { return file{info.Sys().(*syscall.Stat_t).Ino, info.IsDir()} }

// NewTree takes all that is below root as saved, as it is some time after the last write.
func NewTree(root string) (*Tree, error) {
	t := &Tree{root: root, contents: map[uint64][]byte{}, names: map[uint64]map[string]file{}}
	return t, t.saveAll()
}

func (t *Tree) saveAll() error {
	return filepath.WalkDir(t.root, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = t.Synced(path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was removed meanwhile
		}
		return err
	})
}

// Synced saves a file or directory.
func (t *Tree) Synced(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	f := fileOf(info)
	if !f.dir {
		t.contents[f.inode], err = os.ReadFile(path)
		return err
	}
	t.names[f.inode], err = list(path)
	return err
}

func list(dir string) (map[string]file, error) {
	entries, err := os.ReadDir(dir)
	names := map[string]file{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // otherwise it was removed meanwhile
			names[e.Name()] = fileOf(info)
		}
	}
	return names, err
}

// Image has the content of each file by its path. The path of a directory ends with a slash.
type Image map[string][]byte

// Cut returns what a power cut at this moment leaves. Files have only the content that was synced, or none. With
// newNames, directories have their present names, because a file system may write those first. Otherwise they have
// only those that were synced.
func (t *Tree) Cut(newNames bool) (Image, error) {
	info, err := os.Stat(t.root)
	if err != nil {
		return nil, err
	}
	image := Image{}
	var add func(dir string, inode uint64)
	add = func(dir string, inode uint64) {
		names := t.names[inode]
		if newNames {
			if now, err := list(filepath.Join(t.root, dir)); err == nil {
				names = now
			}
		}
		for name, f := range names {
			if f.dir {
				image[dir+name+"/"] = nil
				add(dir+name+"/", f.inode)
			} else {
				image[dir+name] = t.contents[f.inode]
			}
		}
	}
	add("", fileOf(info).inode)
	return image, nil
}

// Write makes a directory with the files of an image.
func (image Image) Write(root string) error {
	for name, content := range image {
		dir, base := filepath.Split(name)
		err := os.MkdirAll(filepath.Join(root, dir), 0o700)
		if err == nil && base != "" {
			err = os.WriteFile(filepath.Join(root, name), content, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
