// Package smallfile creates and reads small files with no more system calls than the kernel needs. For
// each file, package os also asks whether it can be polled, which takes longer than writing it. The
// package syncs only when SyncDir is called, and leaves no file open.
package smallfile

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"gavel/internal/base/durable"
)

// Create creates a file, which must not exist yet, and writes its content. If finish is not nil, it
// is called with the file's descriptor before the file is closed. Of a file that could not be
// completed, a part may be left.
func Create(path string, mode uint32, content []byte, finish func(fd int) error) error {
	fd, err := open(path, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL, mode)
	if err != nil {
		return err
	}
	for err == nil && len(content) > 0 {
		var n int
		n, err = ignoringEINTR(func() (int, error) { return unix.Write(fd, content) })
		content = content[max(n, 0):]
	}
	if err != nil {
		err = &fs.PathError{Op: "write", Path: path, Err: err}
	} else if finish != nil {
		err = finish(fd)
	}
	if closing := unix.Close(fd); err == nil && closing != nil {
		err = &fs.PathError{Op: "close", Path: path, Err: closing}
	}
	return err
}

// Stat is lstat(2). A file that is not there costs no allocation but that of its name.
func Stat(path string) (about unix.Stat_t, err error) {
	_, err = ignoringEINTR(func() (int, error) { return 0, unix.Lstat(path, &about) })
	if err != nil && err != unix.ENOENT {
		err = &fs.PathError{Op: "lstat", Path: path, Err: err}
	}
	return about, err
}

// SyncDir fsyncs a directory, so that its entries survive a crash.
func SyncDir(path string) error { return durable.SyncDir(path) }

func open(path string, flags int, mode uint32) (int, error) {
	fd, err := ignoringEINTR(func() (int, error) { return unix.Open(path, flags|unix.O_CLOEXEC, mode) })
	if err != nil {
		return -1, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return fd, nil
}

// ignoringEINTR repeats a system call as long as a signal interrupts it.
func ignoringEINTR(call func() (int, error)) (int, error) {
	for {
		n, err := call()
		if err != unix.EINTR {
			return n, err
		}
	}
}
