//go:build unix

package recoveryids

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// After a recovery that was accepted with umask 077, the other users of a farm's directory refused the farm.
func TestOthersCanReadTheListWhateverTheUmask(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	dir := t.TempDir()
	if err := Accept(dir, [32]byte{1}); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(dir, fileName)); err != nil || info.Mode() != 0o644 {
		t.Errorf("the list is %v: %v", info, err)
	}
}
