package disk

import (
	"errors"
	"io"
	"os"
	"syscall"

	"gavel/cas/smallfile"
	"gavel/cas/sparse"
)

// filesystem abstracts the file operations that store a blob, so that tests can make each one fail.
type filesystem interface {
	Create(path string) (file, error)
	Link(from, to string) error
	Rename(from, to string) error
	Remove(path string) error
	// SyncDir fsyncs a directory. It also works for a file.
	SyncDir(path string) error
}

type file interface {
	io.WriteCloser
	Sync() error
	// StartWriteback asks the kernel to start writing the data to the disk now.
	StartWriteback()
}

type osFiles struct{}

func (osFiles) Create(path string) (file, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o444)
	if err != nil {
		return nil, err
	}
	return &osFile{f, sparse.NewWriter(f)}, nil
}

func (osFiles) Rename(from, to string) error { return os.Rename(from, to) }

func (osFiles) Link(from, to string) error { return os.Link(from, to) }

func (osFiles) Remove(path string) error { return os.Remove(path) }

func (osFiles) SyncDir(path string) error { return SyncDir(path) }

// SyncDir fsyncs a directory, so that its entries survive a crash.
func SyncDir(path string) error { return smallfile.SyncDir(path) }

// osFile writes long runs of zeros as holes, which take no space on the disk.
type osFile struct {
	*os.File
	content *sparse.Writer
}

func (f *osFile) Write(p []byte) (int, error) { return f.content.Write(p) }
func (f *osFile) Sync() error                 { return errors.Join(f.content.Finish(), f.File.Sync()) }
func (f *osFile) Close() error                { return errors.Join(f.content.Finish(), f.File.Close()) }

func (f *osFile) StartWriteback() {
	const write = 2 // SYNC_FILE_RANGE_WRITE, sync_file_range(2)
	// Only a hint: Sync reports what goes wrong with the data.
	_ = syscall.SyncFileRange(int(f.Fd()), 0, 0, write)
}
