package farmtest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

// ownKernel covers the kernel's boot id with the file boot_id in the directory $0. It mounts /proc once more, because a
// sandbox can mount /proc only while the machine has one in which no file is covered.
const ownKernel = `mount -t proc proc "$0/proc"; mount --bind "$0/boot_id" /proc/sys/kernel/random/boot_id; exec "$@"`

// OnComputer changes a command so that it seems to run on the computer with this name, and returns it. A real farm
// counts the workers of one computer once, so each worker needs its own, both to join and to run. It needs root.
func OnComputer(t testing.TB, name string, c *exec.Cmd) *exec.Cmd {
	t.Helper()
	machineneeds.Root(t)
	dir, id := t.TempDir(), sha256.Sum256([]byte(name))
	bootID := fmt.Appendf(nil, "%x-%x-%x-%x-%x\n", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
	if err := os.WriteFile(filepath.Join(dir, "boot_id"), bootID, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "proc"), 0o755); err != nil {
		t.Fatal(err)
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		t.Fatal(err)
	}
	c.Args = append([]string{unshare, "--mount", "sh", "-ec", ownKernel, dir, c.Path}, c.Args[1:]...)
	c.Path = unshare
	return c
}
