//go:build unix

// Package du measures disk space as du(1) does: by blocks, and with directories.
package du

import (
	"io/fs"
	"path/filepath"
	"syscall"
)

// BlockBytes is the disk space of the smallest file or directory on the usual file systems.
const BlockBytes = 4096

// Blocks returns the disk space that a file of a size is expected to take.
func Blocks(size int64) int64 { return (size + BlockBytes - 1) / BlockBytes * BlockBytes }

// Bytes returns the disk space of a file or a tree. It leaves out entries that cannot be read.
func Bytes(path string) (total int64) {
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error { // the function returns no error
		if err == nil {
			total += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return total
}
