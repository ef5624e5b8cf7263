package docker

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"gavel/sandbox"
)

// A worker went on selling while its engine's disk was nearly full, because the trial's image still fitted.
func TestEngineWithAFullDiskFails(t *testing.T) {
	_, r := startManifestEngine(t)
	r.dataDir = t.TempDir()
	if room, known := r.ImageRoom(); !known || room == 0 || r.Ping(t.Context()) != nil {
		t.Errorf("with a free disk: room %d, known %v, %v", room, known, r.Ping(t.Context()))
	}
	r.spareBytes = 1 << 60
	for _, err := range []error{r.Ping(t.Context()), r.Try(t.Context())} {
		if !errors.Is(err, syscall.ENOSPC) || !errors.Is(err, sandbox.ErrUnavailable) {
			t.Errorf("with a full disk: %v", err)
		}
	}
	r.dataDir = filepath.Join(r.dataDir, "unseen")
	if _, known := r.ImageRoom(); known || r.Ping(t.Context()) != nil {
		t.Errorf("with a disk out of sight: known %v, %v", known, r.Ping(t.Context()))
	}
}
