// Package publictool finds the public programs that check gavel's evidence by their own
// rules (cosign, slsa-verifier, Tessera's fsck), and runs them without a network. It also
// starts an S3 server. It is for tests only.
// It never builds or downloads a program; sh .ci/tools does that. Package machineneeds
// decides what becomes of a test whose program is missing.
package publictool

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

// Path returns the path of a program that .ci/tools has built.
func Path(t *testing.T, name string) string {
	t.Helper()
	dir := os.Getenv("GAVEL_TOOLS")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			t.Fatal(err)
		}
		dir = filepath.Join(home, ".cache", "gavel-tools")
	}
	path := filepath.Join(dir, name)
	machineneeds.Programs(t, path)
	return path
}

// Offline runs a program in dir, with an empty home directory, and in a network namespace
// that has only an idle loopback interface.
func Offline(t *testing.T, dir, program string, args ...string) (output string, err error) {
	t.Helper()
	machineneeds.Root(t)
	c := exec.Command("unshare", append([]string{"-n", program}, args...)...)
	c.Dir = dir
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	out, err := c.CombinedOutput()
	return string(out), err
}

// SignedBundle is a bundle as cosign is asked about it: its file, that of its key, and the kind of its
// statement.
type SignedBundle struct{ Path, Key, Predicate string }

// CosignTakes asks cosign whether a bundle is about a file, by a trusted root.
func CosignTakes(t *testing.T, root string, b SignedBundle, file string) bool {
	t.Helper()
	text, err := Offline(t, "", Path(t, "cosign"), "verify-blob-attestation", "--key", b.Key, "--bundle", b.Path, "--type", b.Predicate, "--trusted-root", root, file)
	if (err == nil) != strings.Contains(text, "Verified OK") {
		t.Fatalf("cosign exits with %v and says %s", err, text)
	}
	if err != nil {
		t.Logf("%s: %s", filepath.Base(b.Path), text)
	}
	return err == nil
}
