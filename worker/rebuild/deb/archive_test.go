//go:build linux

package deb

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gavel/internal/testkit/machineneeds"
)

// archive is one in a directory, with the package foo 1.0-1 and the source foo 1.0-2.
func archive(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	content := []byte("a source")
	files := map[string]string{
		"dists/stable/main/binary-amd64/Packages": "Package: foo\nVersion: 1.0-1\nArchitecture: amd64\nMaintainer: x <x@example.org>\nFilename: pool/foo_1.0-1_amd64.deb\nSize: 10\nSHA256: " +
			strings.Repeat("0", 64) + "\nDescription: x\n\n",
		"dists/stable/main/source/Sources": fmt.Sprintf("Package: foo\nBinary: foo\nVersion: 1.0-2\nArchitecture: any\nMaintainer: x <x@example.org>\nFormat: 1.0\nDirectory: pool\nFiles:\n %s %d foo_1.0-2.dsc\nChecksums-Sha256:\n %x %d foo_1.0-2.dsc\n\n",
			strings.Repeat("0", 32), len(content), sha256.Sum256(content), len(content)),
	}
	release := "Origin: test\nSuite: stable\nCodename: stable\nArchitectures: amd64\nComponents: main\nDate: " + time.Now().UTC().Format("Mon, 02 Jan 2006 15:04:05 UTC") + "\nSHA256:\n"
	for name, text := range files {
		release += fmt.Sprintf(" %x %d %s\n", sha256.Sum256([]byte(text)), len(text), strings.TrimPrefix(name, "dists/stable/"))
		write(t, filepath.Join(dir, name), text)
	}
	write(t, filepath.Join(dir, "dists/stable/Release"), release)
	return dir
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// machine has apt read its sources from a root of its own.
func machine(t *testing.T, sources string) (*Apt, error) {
	t.Helper()
	root := t.TempDir()
	write(t, filepath.Join(root, sourcesFile), sources)
	return open(t.Context(), root, t.TempDir(), func(string) {})
}

// A machine whose sources name a list of mirrors, as those of cloud images do, could not
// have a root made: debootstrap reads archives only. And where a source had left the
// archive, the command ended with all that apt had printed.
func TestPackageOfAMirrorlistWhoseSourceIsGone(t *testing.T) {
	machineneeds.Programs(t, "apt-get")
	at, list := archive(t), filepath.Join(t.TempDir(), "mirrors.list")
	write(t, list, "# the nearest\nfile:"+at+"\tpriority:1\nfile:"+t.TempDir()+"\n")
	a, err := machine(t, "deb [arch=amd64 trusted=yes] mirror+file:"+list+" stable main\n")
	if err != nil {
		t.Fatal(err)
	}
	p, err := a.Find(t.Context(), "foo", "")
	if err != nil {
		t.Fatal(err)
	}
	if err := a.FindMirror(t.Context(), p); err != nil || p.Mirror != "file:"+at || p.Suite != "stable" {
		t.Errorf("%+v, %v", p, err)
	}
	err = a.Fetch(t.Context(), p, t.TempDir())
	if !errors.Is(err, ErrSource) || !strings.Contains(err.Error(), "no source foo 1.0-1, only 1.0-2; rebuild a package") || strings.Contains(err.Error(), "\n") {
		t.Errorf("%v", err)
	}
	p.Source = "bar"
	if err = a.Fetch(t.Context(), p, t.TempDir()); !errors.Is(err, ErrSource) || !strings.Contains(err.Error(), "nor any other version") {
		t.Errorf("%v", err)
	}
	p.Source, p.SourceVersion = "foo", "1.0-2" // in the list, and its file is not there
	if err = a.Fetch(t.Context(), p, t.TempDir()); err == nil || strings.Contains(err.Error(), "Reading package lists") || !strings.Contains(err.Error(), "foo_1.0-2.dsc") {
		t.Errorf("%v", err)
	}
}

func TestArchiveThatIsGoneIsSaidInOneLine(t *testing.T) {
	machineneeds.Programs(t, "apt-get")
	gone := filepath.Join(t.TempDir(), "gone")
	_, err := machine(t, "deb [arch=amd64 trusted=yes] file:"+gone+" stable main\n")
	if err == nil || !strings.Contains(err.Error(), gone) || !strings.Contains(err.Error(), "remove it from /etc/apt/sources.list") || strings.ContainsAny(err.Error(), "\n") || strings.Contains(err.Error(), "Ign:") {
		t.Errorf("%v", err)
	}
}
