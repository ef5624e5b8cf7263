package farmtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ulikunitz/xz"

	"gavel/internal/base/hostos"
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
	NeedSandbox(t)
	dir := t.TempDir()
	Extract(t, archive, dir)
	f := &Farm{T: t, Dir: filepath.Join(dir, "farm")}
	reserve(t, f.File().Endpoints[0])
	t.Cleanup(f.end)
	return f
}

// reserve waits until no other test of this machine has a farm at an address, and keeps the address until the test ends.
// An archive's ports are fixed, and two tests may unpack the same archive.
func reserve(t *testing.T, address string) {
	t.Helper()
	lock, err := os.OpenFile(filepath.Join(os.TempDir(), "gavel-test-"+address+".lock"), os.O_CREATE|os.O_RDONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lock.Close() })
	if err := hostos.Lock(t.Context(), lock); err != nil {
		t.Fatal(err)
	}
}

// Extract writes an archive out as it was packed, owners and links included. Its files get the
// present time, or a farm would sweep its old blobs.
func Extract(t *testing.T, archive, dir string) {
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
