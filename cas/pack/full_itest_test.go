//go:build itest

package pack

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"gavel/cas"
)

// On a full disk no blob counts as present whose use cannot be recorded, and a sweep makes room.
func TestAFullDiskIsSwept(t *testing.T) {
	dir := t.TempDir()
	check(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"))
	t.Cleanup(func() { check(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	s, all := openStore(t, dir), blobs(2*os.Getpagesize()/64, 200) // their records fill whole pages
	old, kept := all[:len(all)/2], all[len(all)/2:]
	add(t, s, old...)
	add(t, s, kept...)
	if err := os.WriteFile(filepath.Join(dir, "filler"), make([]byte, 1<<20), 0o644); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	tomorrow := time.Now().Add(24 * time.Hour)
	_, using := s.Missing([]cas.Digest{old[0].Digest}, tomorrow)
	if _, adding := s.Add(old); !errors.Is(adding, unix.ENOSPC) || !errors.Is(using, unix.ENOSPC) {
		t.Errorf("adding: %v; recording a use: %v", adding, using)
	}
	n, _, err := s.Sweep(t.Context(), tomorrow, func(hash string) bool { return hash == kept[0].Digest.Hash })
	if _, content := packed(t, dir); err != nil || n != len(all)-1 || string(content) != string(kept[0].Data) {
		t.Errorf("swept %d of %d blobs, %v; %d bytes are left", n, len(all), err, len(content))
	}
}
