//go:build linux

package recipe

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/cas/plaindir"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
)

func tarOf(t testing.TB, dir string) []byte {
	var raw bytes.Buffer
	out := tar.NewWriter(&raw)
	must(0, out.AddFS(os.DirFS(dir)))
	must(0, out.Close())
	return raw.Bytes()
}

// A clone without the content of Git LFS could not rebuild a release, even with its inputs.
func TestAFoldersInputsCountOnlyByTheirHashes(t *testing.T) {
	proxy := must(packageregistry.NewGo(packageregistry.GoModule{Path: "example.org/lib", Version: "v1.0.0"}))
	server := httptest.NewServer(proxy)
	defer server.Close()
	for _, flat := range []string{"true", "false"} {
		dir, staged := t.TempDir(), t.TempDir()
		commit(t, dir, "v1", map[string]string{
			"go.mod": "module app\n\ngo 1.20\n\nrequire example.org/lib v1.0.0\n", "go.sum": proxy.Sum, "gavel.toml": oneJob("lock = 'go.sum'") + "flat = " + flat,
			".gitattributes": "large filter=lfs\n", "large": pointerTo(large),
		})
		// build returns the action's digest if all its inputs are at hand.
		build := func(goproxy string, setUp func(*Commit)) (cas.Digest, error) {
			t.Setenv("XDG_CACHE_HOME", t.TempDir())
			t.Setenv("GOMODCACHE", t.TempDir())
			t.Setenv("GOPROXY", goproxy)
			c, store := must(Open(t.Context(), dir, "v1")), must(plaindir.Create(t.TempDir()))
			defer c.Close()
			defer store.Close()
			setUp(c)
			j, err := c.Prepare(t.Context(), c.All[0], nil)
			if err != nil {
				return cas.Digest{}, err
			}
			if c.Packages.Keep {
				must(0, c.KeepLFS())
			}
			a := must(j.Action(nil))
			_, err = a.Upload(t.Context(), cas.InProcess{Store: store})
			return a.Digest, err
		}
		files.Write(t, dir, map[string]string{"large": large})
		released := must(build(server.URL, func(c *Commit) { c.KeepInputs(staged) }))
		files.Write(t, dir, map[string]string{"large": strings.ToUpper(large)})
		read := func(cut int) (cas.Digest, error) {
			folder := t.TempDir()
			if flat == "true" {
				must(0, os.WriteFile(filepath.Join(folder, InputsArchive), tarOf(t, staged)[:min(cut, len(tarOf(t, staged)))], 0o644))
			} else {
				must(0, os.CopyFS(filepath.Join(folder, InputsDir), os.DirFS(staged)))
			}
			return build("off", func(c *Commit) { c.TakeInputs(folder) })
		}
		if got, err := read(1 << 20); got != released || err != nil {
			t.Errorf("flat = %s: the inputs give %v, %v", flat, got, err)
		}
		if _, err := read(700); flat == "true" && (err == nil || !strings.Contains(err.Error(), "Download it again")) {
			t.Errorf("with half an archive: %v", err)
		}
		for _, x := range [][2]string{{"lfs/sha256-*", "git lfs fetch"}, {"packages/gozip-*", "example.org/lib"}} {
			name := must(filepath.Glob(filepath.Join(staged, x[0])))[0]
			must(0, os.WriteFile(name, bytes.ReplaceAll(must(os.ReadFile(name)), []byte("o"), []byte("0")), 0o644))
			if _, err := read(1 << 20); err == nil || !strings.Contains(err.Error(), x[1]) {
				t.Errorf("flat = %s, with a changed %s: %v", flat, x[0], err)
			}
		}
	}
}

// Whatever an archive has, only plain files with the names of hashes are written, and no more bytes than it has.
func FuzzExtract(f *testing.F) {
	name := "sha256-" + strings.Repeat("0", 64)
	for _, h := range []tar.Header{
		{Name: "packages/" + name}, {Name: "packages/../" + name}, {Name: "../packages/" + name}, {Name: "/packages/" + name}, {Name: "packages/other"},
		{Name: "packages/" + name, Typeflag: tar.TypeSymlink, Linkname: "../../elsewhere"}, {Name: "packages/" + name, Typeflag: tar.TypeLink, Linkname: "x"},
		{Name: "packages/" + name, Typeflag: tar.TypeFifo}, {Name: "packages/" + name, Size: 1 << 40},
		{Name: "packages/" + name, PAXRecords: map[string]string{"GNU_sparse.major": "0", "GNU_sparse.minor": "1", "GNU_sparse.size": "9000000", "GNU_sparse.numblocks": "1", "GNU_sparse.map": "9000000,0"}},
	} {
		var raw bytes.Buffer
		must(0, tar.NewWriter(&raw).WriteHeader(&h))
		f.Add(bytes.ReplaceAll(raw.Bytes(), []byte("GNU_sparse"), []byte("GNU.sparse"))) // package tar writes no sparse file
	}
	f.Fuzz(func(t *testing.T, archive []byte) {
		top, left := t.TempDir(), int64(len(archive))
		_ = extract(bytes.NewReader(archive), left, packagesDir, filepath.Join(top, "a", "b"))
		must(0, fs.WalkDir(os.DirFS(top), ".", func(p string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				if left -= must(e.Info()).Size(); left < 0 || !e.Type().IsRegular() || !copyName.MatchString(strings.TrimPrefix(p, "a/b/packages/")) {
					t.Errorf("it wrote %s, and %d bytes are left", p, left)
				}
			}
			return err
		}))
	})
}
