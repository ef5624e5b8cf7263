package erofs

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"gavel/cas"
)

// image writes an image with room for two directories, and returns its digest.
func image(t *testing.T, fill func(*Writer)) (cas.Digest, error) {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "image"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w := NewWriter(f, Options{UID: 7, GID: 8, Directories: 2})
	fill(w)
	if err := w.Close(100); err != nil {
		return cas.Digest{}, err
	}
	raw, err := os.ReadFile(f.Name())
	return cas.Of(raw), err
}

// Linux 6.18 has mounted this image. The tests of cas/inputcache compare what the kernel shows of others, where it can.
func TestAnImageStaysTheSame(t *testing.T) {
	got, err := image(t, func(w *Writer) {
		w.File("empty", 0o644, 1, 0, nil)
		w.Enter("dir")
		for i, size := range []int{1, 4032, 4033, 4096, 300_000} {
			w.File(strings.Repeat("-", 1+50*i), 0o755, 2, int64(size), iotest.HalfReader(strings.NewReader(strings.Repeat("x", size))))
		}
		w.Leave(3)
		w.Link("link", "dir/-", 4)
	})
	if want := "d2f41dcdab3025d6a4a44cb9a5cca065f729188e72138cc5859032aa937e1760/339968"; err != nil || got.String() != want {
		t.Errorf("the image is %s (%v), want %s", got, err, want)
	}
}

func TestWhatEndsAnImage(t *testing.T) {
	damaged := io.MultiReader(strings.NewReader("abc"), iotest.ErrReader(cas.ErrNotFound))
	for want, fill := range map[string]func(*Writer){
		io.ErrUnexpectedEOF.Error():    func(w *Writer) { w.File("f", 0o644, 0, 4, strings.NewReader("abc")) },
		cas.ErrNotFound.Error():        func(w *Writer) { w.File("f", 0o644, 0, 3, iotest.DataErrReader(damaged)) },
		"invalid length (256 bytes)":   func(w *Writer) { w.Link(strings.Repeat("n", 256), "t", 0) },
		"a subdirectory is still open": func(w *Writer) { w.Enter("a") },
		"more than the 2 directories":  func(w *Writer) { w.Enter("a"); w.Enter("b"); w.Leave(0); w.Leave(0) },
	} {
		if _, err := image(t, fill); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}
