//go:build linux

package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestStandingIsWhatLiesAtOutputs(t *testing.T) {
	dir := t.TempDir()
	for _, p := range []string{"w/out", "w/lib/a", "w/lib/sub/b", "w/real/x", "w/in"} {
		if err := errors.Join(os.MkdirAll(filepath.Join(dir, filepath.Dir(p)), 0o755), os.WriteFile(filepath.Join(dir, p), []byte("x"), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Symlink("real", filepath.Join(dir, "w/link")), os.Symlink("/etc", filepath.Join(dir, "w/etc"))); err != nil {
		t.Fatal(err)
	}
	s := Spec{InputDir: dir, WorkDir: "w", Outputs: []string{"lib/sub/b", "lib", "out", "none", "link/x", "link", "etc/passwd", "out/x"}, Anew: true}
	got, err := s.Standing()
	if want := []string{"w/lib", "w/out", "w/link"}; err != nil || !slices.Equal(got.Paths, want) || got.Bytes != 6*pageBytes+3 {
		t.Errorf("%+v, %v; want %q", got, err, want)
	}
	s.Limits.DiskBytes = 5 * pageBytes
	if _, err := s.Standing(); !errors.Is(err, ErrRefused) {
		t.Errorf("more than the disk limit: %v", err)
	}
	s.Anew = false
	if got, err := s.Standing(); err != nil || len(got.Paths) != 0 {
		t.Errorf("without Anew: %+v, %v", got, err)
	}
}

// A tmpfs does not update a file's times when the file is written through a mapping that
// was read before.
func TestWhatIsWrittenThroughAMappingIsTouched(t *testing.T) {
	inputs, work := t.TempDir(), shared(t)
	for _, name := range []string{"mapped", "read"} {
		for _, dir := range []string{inputs, work} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("old"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	dir, err := os.Open(work)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	s, err := Spec{InputDir: inputs, OutputDir: t.TempDir(), Outputs: []string{"mapped", "read"}, Anew: true}.Observed(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range s.Outputs {
		f, err := os.OpenFile(filepath.Join(work, name), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		m, err := unix.Mmap(int(f.Fd()), 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err != nil {
			t.Fatal(err)
		}
		if m[0] != 'o' {
			t.Errorf("%s begins with %q", name, m[0])
		}
		if name == "mapped" {
			m[0] = 'O'
		}
		if err := errors.Join(unix.Munmap(m), f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	res := Result{Status: Exited}
	if err := res.Collect(t.Context(), dir, s); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(res.Untouched, []string{"read"}) || !slices.Equal(res.Missing, res.Untouched) || res.Status != MissingOutput {
		t.Errorf("%+v, want only \"read\" untouched", res)
	}
	if text, err := os.ReadFile(filepath.Join(s.OutputDir, "mapped")); string(text) != "Old" || err != nil {
		t.Errorf("%q, %v", text, err)
	}
}

// shared returns a directory on a tmpfs, like that of a command.
func shared(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "gavel-anew")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
