// Package machinefault tells the errors that come from the state of the machine from those that come from the data.
// Code that reports data as damaged or missing after an error asks it first, and so does code that replaces such data.
package machinefault

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
)

var faults = []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EAGAIN, syscall.ENOSPC, syscall.EDQUOT, fs.ErrPermission}

// Is reports whether an operation failed for lack of file descriptors, memory, processes, disk space or permission. Such an
// error says nothing about the content of a file. EIO is no such error, because a sector that cannot be read is damage.
func Is(err error) bool {
	return slices.ContainsFunc(faults, func(fault error) bool { return errors.Is(err, fault) })
}
