package farmtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ulikunitz/xz"
)

// Unpack starts the farm of an archive in testdata/released. The other files of the archive lie beside its directory.
func Unpack(t *testing.T, archive string) *Farm {
	t.Helper()
	f := UnpackStopped(t, archive)
	f.Start()
	return f
}

// UnpackStopped is Unpack without the start.
func UnpackStopped(t *testing.T, archive string) *Farm {
	t.Helper()
	dir := t.TempDir()
	unpack(t, archive, dir)
	f := &Farm{T: t, Dir: filepath.Join(dir, "farm")}
	t.Cleanup(f.end)
	return f
}

// unpack writes a farm's archive out as it was packed, owners and links included. Its files get the
// present time, or the farm would sweep its old blobs.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	tar := exec.CommandContext(t.Context(), "tar", "--extract", "--touch", "--preserve-permissions", "--numeric-owner", "--directory", dir)
	if tar.Stdin, err = xz.NewReader(file); err != nil {
		t.Fatal(err)
	}
	if out, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("unpacking %s: %v: %s", archive, err, out)
	}
}
