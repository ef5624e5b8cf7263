//go:build linux

package recovering

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"gavel/api/client/farmdir"
	"gavel/internal/backup"
)

// The checksum does not stop a forger, and the files below store/ were once moved to any directory that the head named.
func TestABackupWritesOnlyBelowTheNewDirectory(t *testing.T) {
	outside, file := t.TempDir(), filepath.Join(t.TempDir(), "forged.tar")
	var raw bytes.Buffer
	w, err := backup.NewWriter(&raw)
	err = errors.Join(err, w.Put(backup.Config, []byte(`{"name": "one", "cluster_key": "cluster"}`)), w.Put(backup.Store+"planted", nil), w.End(&backup.Head{Service: outside}))
	if err = errors.Join(err, os.WriteFile(file, raw.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	r := restoration{common: common{dir: farmdir.Dir(t.TempDir())}, listen: "127.0.0.1:0"}
	if _, err := r.restore(t.Context(), file); !errors.Is(err, backup.ErrDamaged) {
		t.Errorf("the restore ends with %v", err)
	}
	if planted, err := os.ReadDir(outside); err != nil || len(planted) > 0 {
		t.Errorf("another directory has got %v: %v", planted, err)
	}
}
