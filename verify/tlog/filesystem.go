package tlog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"gavel/internal/base/durable"
)

// filesystem abstracts the disk operations of Log and Witness, so that tests can make each operation fail.
type filesystem interface {
	// Store writes new files, and returns once their content is durable. Their directory entries may not be durable yet.
	Store(files []stored) error
	Rename(from, to string) error
	Remove(path string) error
	MakeDir(path string) error // no error if it exists
	// SyncDirs makes the names in these directories durable.
	SyncDirs(dirs []string) error
}

type stored struct {
	path    string
	content []byte
}

// syncsAtOnce is how many fsync calls run at the same time. A journaling file system commits them
// together.
const syncsAtOnce = 16

type osFiles struct{}

func (osFiles) Store(files []stored) error {
	return atOnce(len(files), func(i int) error {
		f, err := os.OpenFile(files[i].path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
		if err != nil {
			return err
		}
		_, err = f.Write(files[i].content)
		if err == nil {
			err = f.Sync()
		}
		return errors.Join(err, f.Close())
	})
}

func (osFiles) Rename(from, to string) error { return os.Rename(from, to) }
func (osFiles) Remove(path string) error     { return os.Remove(path) }

func (osFiles) MakeDir(path string) error {
	if err := os.Mkdir(path, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func (osFiles) SyncDirs(dirs []string) error {
	return atOnce(len(dirs), func(i int) error { return durable.SyncDir(dirs[i]) })
}

// atOnce runs n tasks, syncsAtOnce at a time, and joins their errors.
func atOnce(n int, do func(i int) error) error {
	if n == 1 {
		return do(0)
	}
	errs := make([]error, n)
	var running sync.WaitGroup
	slots := make(chan struct{}, syncsAtOnce)
	for i := range n {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			errs[i] = do(i)
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// directory writes files below one directory. After a crash each file is either complete or
// missing.
type directory struct {
	fs   filesystem
	root string
	// durable is the set of directories below root whose own directory entries are known to be synced. That a directory
	// exists is not enough, because it may have been created before a crash and never synced.
	durable map[string]bool
	journal *journal // nil unless Log.UseJournal was called
}

// incoming is the directory for files that are still being written. Opening the log removes files that a crash left
// there. Files that a failed write left there are overwritten by the next write.
const incoming = "incoming"

func openDirectory(root string, files filesystem) (*directory, error) {
	if err := os.MkdirAll(filepath.Join(root, incoming), 0o755); err != nil {
		return nil, err
	}
	left, err := os.ReadDir(filepath.Join(root, incoming))
	if err != nil {
		return nil, err
	}
	for _, entry := range left {
		if err := files.Remove(filepath.Join(root, incoming, entry.Name())); err != nil {
			return nil, err
		}
	}
	// Sync the root's own name too, because it may be new.
	return &directory{fs: files, root: root, durable: map[string]bool{}}, files.SyncDirs([]string{filepath.Dir(root), root})
}

func (d *directory) at(path string) string { return filepath.Join(d.root, filepath.FromSlash(path)) }

// write writes all files durably. A crash before it returns leaves any subset of them, in any
// order, but each file complete.
func (d *directory) write(files []stored) error {
	switch {
	case len(files) == 0:
		return nil
	case d.journal != nil:
		return d.writeAhead(files)
	}
	return d.writeSynced(files)
}

// writeInOrder durably writes several groups of files, in order. If a file of a group exists after a crash, so do all
// files of the earlier groups.
func (d *directory) writeInOrder(groups ...[]stored) error {
	if d.journal != nil {
		return d.write(slices.Concat(groups...))
	}
	for _, files := range groups {
		if err := d.write(files); err != nil {
			return err
		}
	}
	return nil
}

// writeSynced writes files durably without the journal, by syncing each file and each directory.
func (d *directory) writeSynced(files []stored) error {
	var sync []string
	temporary := make([]stored, len(files))
	for i, f := range files {
		created, err := d.ensure(filepath.Dir(f.path))
		if err != nil {
			return err
		}
		sync = append(sync, created...)
		temporary[i] = stored{d.at(incoming + "/" + strconv.Itoa(i)), f.content}
	}
	// A crash here leaves at most files in incoming.
	if err := d.fs.Store(temporary); err != nil {
		return err
	}
	for i, f := range files {
		// A crash between two renames leaves some of the files. Each is complete, because its
		// content was on the disk first.
		if err := d.fs.Rename(temporary[i].path, d.at(f.path)); err != nil {
			return err
		}
		sync = append(sync, d.at(filepath.Dir(f.path)))
	}
	slices.Sort(sync)
	if err := d.fs.SyncDirs(slices.Compact(sync)); err != nil {
		return err
	}
	for _, f := range files {
		d.noteDurable(f.path)
	}
	return nil
}

// noteDurable records that a file's parent directories have been synced, and so will survive a crash.
func (d *directory) noteDurable(file string) {
	for dir := filepath.Dir(file); dir != "."; dir = filepath.Dir(dir) {
		d.durable[dir] = true
	}
}

// ensure makes a directory and its parents. It returns the directories that must be synced so that
// the new names survive a crash.
func (d *directory) ensure(dir string) (sync []string, err error) {
	if dir == "." || d.durable[dir] {
		return nil, nil
	}
	if sync, err = d.ensure(filepath.Dir(dir)); err != nil {
		return nil, err
	}
	if err := d.fs.MakeDir(d.at(dir)); err != nil {
		return nil, err
	}
	return append(sync, d.at(filepath.Dir(dir))), nil
}
