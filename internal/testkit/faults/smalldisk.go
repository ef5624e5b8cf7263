//go:build linux

package faults

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/internal/base/hostos"
	"gavel/internal/testkit/machineneeds"
)

// This file gives tests file systems that are easy to fill. It needs root.

// DiskWithInodes returns the root of a file system with plenty of bytes and so many inodes. With 0 it reports no inodes.
func DiskWithInodes(tb testing.TB, inodes int) string {
	tb.Helper()
	machineneeds.Root(tb)
	dir := tb.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=8g,mode=755,nr_inodes=", inodes)); err != nil {
		tb.Fatalf("mounting a tmpfs: %v", err)
	}
	tb.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			tb.Error(err)
		}
	})
	return dir
}

// LeaveInodes makes empty files in dir until only so many inodes are free.
func LeaveInodes(tb testing.TB, dir string, free int64) {
	tb.Helper()
	for hostos.InodesOf(dir).Free > free {
		f, err := os.CreateTemp(dir, "filler")
		if err != nil {
			tb.Fatal(err)
		}
		f.Close() // it is empty
	}
}
