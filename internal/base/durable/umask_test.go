//go:build unix

package durable_test

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"gavel/internal/base/durable"
)

func TestOnlyAnOrdinaryFileFollowsTheUmask(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	for _, umask := range []int{0, 0o002, 0o027, 0o077} {
		syscall.Umask(umask)
		for mode, want := range map[fs.FileMode]fs.FileMode{0: 0o600, 0o644: 0o644, durable.Ordinary: 0o666 &^ fs.FileMode(umask)} {
			path := filepath.Join(t.TempDir(), "file")
			if err := (durable.File{Temp: ".new-*", Mode: mode}).Write(path, []byte("a")); err != nil {
				t.Fatal(err)
			}
			holds(t, path, "a", want)
		}
	}
}
