//go:build linux

package sparse

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"pgregory.net/rapid"
)

// The file has exactly the bytes that were written, in pieces of any size.
func TestContentIsThatWritten(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		var want []byte
		path := filepath.Join(dir, "f")
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		w := NewWriter(f)
		for range rapid.IntRange(0, 6).Draw(t, "pieces") {
			piece := make([]byte, rapid.IntRange(0, 3*blockBytes).Draw(t, "size"))
			for range rapid.IntRange(0, 2).Draw(t, "set") {
				if len(piece) > 0 {
					piece[rapid.IntRange(0, len(piece)-1).Draw(t, "at")] = 1
				}
			}
			if n, err := w.Write(piece); n != len(piece) || err != nil {
				t.Fatalf("wrote %d of %d: %v", n, len(piece), err)
			}
			want = append(want, piece...)
		}
		if err := w.Finish(); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("read %d bytes, wrote %d (%v)", len(got), len(want), err)
		}
	})
}

// Zeros take no space on the disk, also at the end of a file.
func TestHolesTakeNoRoom(t *testing.T) {
	content := make([]byte, 8<<20)
	content[3<<20] = 1
	path := filepath.Join(t.TempDir(), "f")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := Copy(f, bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if used := info.Sys().(*syscall.Stat_t).Blocks * 512; info.Size() != int64(len(content)) || used > 1<<20 {
		t.Errorf("%d bytes take %d on the disk", info.Size(), used)
	}
}
