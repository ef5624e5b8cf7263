//go:build linux

package tree

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"gavel/cas"
	"gavel/cas/disk"
)

// halting is a store that first reads half of each blob and stops, and then uploads all blobs.
type halting struct {
	cas.InProcess
	seen []int64 // progress while blobs were under way
	now  *Progress
}

func (h *halting) Upload(ctx context.Context, blobs []cas.Blob, done func(cas.Digest)) error {
	for _, b := range blobs {
		r, err := b.Open()
		if err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, r, b.Digest.Size/2); err != nil {
			return err
		}
		h.seen = append(h.seen, h.now.MovedBlobBytes)
		if err := r.Close(); err != nil {
			return err
		}
	}
	return h.InProcess.Upload(ctx, blobs, done)
}

// The progress of an upload of one large file once stayed at 0 until the end.
func TestOneLargeFileShowsThatItMoves(t *testing.T) {
	blobs := t.TempDir()
	store, err := disk.Open(blobs, disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	const size = 8 << 20
	dir := t.TempDir()
	path := filepath.Join(dir, "large")
	if err := errors.Join(os.WriteFile(path, []byte("x"), 0o644), os.Truncate(path, size)); err != nil {
		t.Fatal(err)
	}
	var now Progress
	hashedBetween, movedBetween := false, false
	o := Options{Progress: func(p Progress) {
		if p.HashedBytes < now.HashedBytes || p.MovedBlobBytes < now.MovedBlobBytes || p.MovedBlobBytes > p.BlobBytes {
			t.Fatalf("progress went from %+v to %+v", now, p)
		}
		hashedBetween = hashedBetween || p.HashedBytes > 0 && p.HashedBytes < size
		movedBetween = movedBetween || p.MovedBlobBytes > 0 && p.MovedBlobBytes < size
		now = p
	}}
	entries, err := Scan(t.Context(), dir, o)
	if err != nil {
		t.Fatal(err)
	}
	if !hashedBetween || now.HashedBytes != size {
		t.Errorf("reading it showed no progress: %+v", now)
	}
	h := &halting{InProcess: cas.InProcess{Store: store}, now: &now}
	if err := upload(t.Context(), h, dir, entries, nil, o); err != nil {
		t.Fatal(err)
	}
	if len(h.seen) != 1 || h.seen[0] < size/2 || h.seen[0] >= size || now.MovedBlobBytes != size || now.MovedBlobs != 1 {
		t.Errorf("half way it showed %v, and at its end %+v", h.seen, now)
	}

	// The file's zeros take no space, neither in the store nor where it is downloaded.
	out := t.TempDir()
	now, movedBetween = Progress{}, false
	if err := Download(t.Context(), cas.InProcess{Store: store}, entries, out, o); err != nil {
		t.Fatal(err)
	}
	if want := (Progress{Blobs: 1, MovedBlobs: 1, BlobBytes: size, MovedBlobBytes: size}); !movedBetween || now != want {
		t.Errorf("the download showed progress: %v; at its end %+v", movedBetween, now)
	}
	if used := roomIn(t, out); used > 1<<20 {
		t.Errorf("downloaded it takes %d bytes", used)
	}
	if used := roomIn(t, blobs); used > 1<<20 {
		t.Errorf("the store uses %d bytes", used)
	}
}

// roomIn returns the space that the files below dir take on the disk.
func roomIn(t *testing.T, dir string) (used int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			used += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return used
}
