//go:build linux

package upload

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
)

// A checkout could once not be built if it had the socket of git's file monitor, a pipe, or
// .venv/bin/python, which is an absolute link.
func TestWhatLiesAboutInACheckout(t *testing.T) {
	above := t.TempDir()
	dir := filepath.Join(above, "project")
	system := "/bin/sh"
	real, err := filepath.EvalSymlinks(system)
	if err != nil {
		t.Fatal(err)
	}
	files.Write(t, above, map[string]string{"secret": "s", "project/main.c": "c", "project/lib/a/b.txt": "b", "project/.venv/bin/activate": "x"})
	for link, target := range map[string]string{
		".venv/bin/python": system, ".venv/bin/python3": "python", ".venv/bin/sh": "../../../../../../../../../../../.." + system,
		"abs": filepath.Join(dir, "lib/a"), "abs.txt": filepath.Join(dir, "lib/a/b.txt"), "lib/round": "a/../a/b.txt",
		"gone": filepath.Join(dir, "not/there"), "secret": "../secret", "dangling": "/no/such/file", "home": "/", "up": "..",
	} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	socket := &net.UnixAddr{Name: "monitor.ipc", Net: "unix"}
	t.Chdir(dir) // a socket's path is short
	l, err := net.ListenUnix("unix", socket)
	if err = errors.Join(err, syscall.Mkfifo("pipe", 0o600)); err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	store, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s := &selection{dir: dir}
	entries, err := tree.Scan(t.Context(), dir, s.options())
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]tree.Entry{}
	for _, e := range entries {
		got[e.Path] = e
	}
	for link, target := range map[string]string{".venv/bin/python3": "python", "abs": "lib/a", "abs.txt": "lib/a/b.txt", "lib/round": "a/b.txt", "gone": "not/there"} {
		if e := got[link]; e.Type != tree.Symlink || e.Target != target {
			t.Errorf("%s is %+v, want a link to %s", link, e, target)
		}
	}
	for _, out := range []string{"secret", "dangling", "home", "up", "monitor.ipc", "pipe"} {
		if e, there := got[out]; there {
			t.Errorf("%s is an input: %+v", out, e)
		}
	}
	root, _, err := tree.UploadScanned(t.Context(), cas.InProcess{Store: store}, dir, entries, tree.Options{Instead: s.instead})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tree.Load(t.Context(), cas.InProcess{Store: store}, root, tree.Limits{}); err != nil {
		t.Error(err)
	}
	want, err := os.ReadFile(real)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []string{".venv/bin/python", ".venv/bin/sh"} {
		e := got[p]
		r, err := store.Open(t.Context(), e.Digest)
		if err != nil {
			t.Fatalf("%s: %v", p, err)
		}
		content, err := io.ReadAll(r)
		if err = errors.Join(err, r.Close()); err != nil || !bytes.Equal(content, want) || !e.Executable {
			t.Errorf("%s: %d bytes, executable %v (%v)", p, len(content), e.Executable, err)
		}
	}
	var said bytes.Buffer
	s.reportExcluded(files.SayTo(&said))
	for _, says := range []string{"monitor.ipc, pipe (sockets, pipes or devices)", "dangling, home, secret, up (links that lead out of", "copies of the files are uploaded: .venv/bin/python, .venv/bin/sh"} {
		if !strings.Contains(said.String(), says) {
			t.Errorf("it does not say %q: %s", says, &said)
		}
	}
}

// gavel submit . never ended if a relative link led to a file outside the directory.
func TestARelativeLinkOutOfARelativeDirectoryIsLeftOut(t *testing.T) {
	above := t.TempDir()
	files.Write(t, above, map[string]string{"secret": "s", "project/main.c": "c"})
	t.Chdir(filepath.Join(above, "project"))
	for link, target := range map[string]string{"secret": "../secret", "sh": strings.Repeat("../", 32) + "bin/sh"} {
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	s := &selection{dir: "."}
	selected(t, s)
	if !slices.Equal(s.links, []string{"secret"}) || !slices.Equal(s.copied, []string{"sh"}) {
		t.Errorf("the links %q are left out, and %q are copied", s.links, s.copied)
	}
}
