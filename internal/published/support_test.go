package published

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/base/gitcheckout"
)

// item is a file, a link or a directory. The text of a link is its target.
type item struct {
	name, text string
	mode       fs.FileMode
}

func file(name, text string) item    { return item{name, text, 0o644} }
func program(name, text string) item { return item{name, text, 0o755} }
func link(name, target string) item  { return item{name, target, fs.ModeSymlink | 0o777} }
func folder(name string) item        { return item{name + "/", "", fs.ModeDir | 0o755} }

// with returns items in which the others replace those of their names.
func with(items []item, others ...item) []item {
	for _, other := range others {
		items = append(without(items, other.name), other)
	}
	return items
}

func without(items []item, name string) []item {
	return slices.DeleteFunc(slices.Clone(items), func(i item) bool { return i.name == name })
}

func under(top string, items []item) []item {
	items = slices.Clone(items)
	for i := range items {
		items[i].name = top + "/" + items[i].name
	}
	return items
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func git(t *testing.T, dir string, args ...string) string {
	t.Helper()
	out, err := output(gitcheckout.Isolated(t.Context(), dir, append([]string{"-c", "user.name=a", "-c", "user.email=a@example.org"}, args...)...))
	must(t, err)
	return out
}

// cloneOf returns a repository whose tag v1 has the items.
func cloneOf(t *testing.T, items ...item) string {
	t.Helper()
	dir := t.TempDir()
	for _, i := range items {
		name := filepath.Join(dir, i.name)
		must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		if i.mode&fs.ModeSymlink != 0 {
			must(t, os.Symlink(i.text, name))
		} else {
			must(t, os.WriteFile(name, []byte(i.text), i.mode))
		}
	}
	git(t, dir, "init", "-q")
	git(t, dir, "add", "-f", ".")
	git(t, dir, "commit", "-qm", "one")
	git(t, dir, "tag", "v1")
	return dir
}

// tarOf leaves out the items that package tar refuses.
func tarOf(items []item) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, i := range items {
		h := &tar.Header{Name: i.name, Mode: int64(i.mode.Perm()), Typeflag: tar.TypeReg, Size: int64(len(i.text))}
		switch {
		case i.mode&fs.ModeSymlink != 0:
			h.Typeflag, h.Linkname, h.Size = tar.TypeSymlink, i.text, 0
		case i.mode&fs.ModeIrregular != 0:
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, i.text, 0
		case i.mode.IsDir():
			h.Typeflag, h.Size = tar.TypeDir, 0
		}
		if w.WriteHeader(h) == nil {
			_, _ = w.Write([]byte(i.text)[:h.Size])
		}
	}
	_ = w.Close()
	return out.Bytes()
}

func gzipped(raw []byte) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.HuffmanOnly)
	_, _ = w.Write(raw)
	_ = w.Close()
	return out.Bytes()
}

func zipOf(items []item) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, i := range items {
		h := &zip.FileHeader{Name: i.name, Method: zip.Deflate}
		h.SetMode(i.mode)
		if to, err := w.CreateHeader(h); err == nil {
			_, _ = to.Write([]byte(i.text))
		}
	}
	_ = w.Close()
	return out.Bytes()
}

func written(t *testing.T, name string, content []byte) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(name, content, 0o644))
	return name
}

func tarball(t *testing.T, items []item) string {
	t.Helper()
	return written(t, "tool-1.tar.gz", gzipped(tarOf(under("tool-1", items))))
}

// withoutImage follows the name of a recipe whose jobs use the machine's own tools. OfCommit alone pins them.
const withoutImage = " without an image"

// check returns the report on a file. With a recipe, jobs have succeeded and made the outputs.
func check(t *testing.T, clone, published, recipe string, outputs ...string) *Report {
	t.Helper()
	l, err := Open(t.Context(), clone, "v1", []string{published})
	must(t, err)
	defer l.Close()
	l.Build.Recipe, l.Accounts[0].Exhausted = strings.TrimSuffix(recipe, withoutImage), recipe != ""
	for _, local := range outputs {
		name := filepath.Base(local)
		must(t, l.Offer(t.Context(), Output{Job: "pack", Path: name, Placed: name, Local: local, Pinned: recipe == OfCommit}))
	}
	r, err := l.Report()
	must(t, err)
	return r
}

func textOf(t *testing.T, r *Report) string {
	t.Helper()
	var text strings.Builder
	must(t, r.Text(&text))
	return text.String()
}

// expect checks a report's result, and its remaining members in their order.
func expect(t *testing.T, r *Report, result Result, remaining ...string) {
	t.Helper()
	var got []string
	for _, m := range r.Files[0].Remaining {
		got = append(got, m.Path)
	}
	if r.Result != result || !slices.Equal(got, remaining) {
		t.Errorf("got %s and %q, want %s and %q:\n%s", r.Result, got, result, remaining, textOf(t, r))
	}
}
