package published

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// packOne writes an archive with one member, and returns its path.
func packOne(t *testing.T, name, member, content string) string {
	t.Helper()
	var packed bytes.Buffer
	var err error
	var files fs.FS = fstest.MapFS{member: {Data: []byte(content), Mode: 0o644}}
	if strings.HasSuffix(name, ".whl") {
		w := zip.NewWriter(&packed)
		err = errors.Join(w.AddFS(files), w.Close())
	} else {
		z := gzip.NewWriter(&packed)
		w := tar.NewWriter(z)
		err = errors.Join(w.AddFS(files), w.Close(), z.Close())
	}
	file := filepath.Join(t.TempDir(), "staged")
	if err = errors.Join(err, os.WriteFile(file, packed.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

// The tag was v1.1.0 and the manifest still said 1.0.0, so the old version was released with new code.
func TestAPackageMustHaveTheVersionOfItsTag(t *testing.T) {
	const npm, crate, wheel, sdist = "package/package.json", "a-1/Cargo.toml", "a-1.dist-info/METADATA", "a-1/PKG-INFO"
	for _, c := range []struct{ name, member, content, tag, want string }{
		{"a.tgz", npm, `{"version": "1.1.0"}`, "v1.1.0", ""},
		{"a.tgz", npm, "\uFEFF" + `{"version": "1.1.0"}`, "@acme/a@1.1.0", ""},
		{"a.tgz", npm, `{"version": "1.0.0"}`, "v1.1.0", `version "1.0.0", but the tag is v1.1.0`},
		{"a.tgz", npm, `{"version": "1.0.0"}`, "v11.0.0", "but the tag"},
		{"a.tgz", npm, `{"version": "1.0.0"}`, "v1.0.0-rc.1", "but the tag"},
		{"a.tgz", npm, `{"version": "1.0.0"}`, "nightly", "but the tag"},
		{"a.tgz", npm, `{"name": "a"}`, "v1.0.0", "has no version"},
		{"a.tgz", npm, `{`, "v1.0.0", "cannot be read"},
		{"a.tgz", npm, ``, "v1.0.0", "cannot be read"},
		{"a.tgz", "site/package.json", `{"version": "0.1.0"}`, "v1.0.0", ""},
		{"a.crate", crate, "[package]\nversion = \"2.0.1\"\n", "lib-2d-v2.0.1", ""},
		{"a.crate", crate, "[package]\nversion = \"2.0.0\"\n[dependencies.b]\nversion = \"2.0.1\"\n", "a/v2.0.1", "but the tag"},
		{"a.whl", wheel, "Name: a\nVersion: 1.0rc1\n\nVersion: 2\n", "v1.0.0-rc.1", ""},
		{"a.whl", wheel, "Name: a\r\nVersion: 0.0.0\r\n", "v1.0.0", "but the tag"},
		{"a.tar.gz", sdist, "Name: a\nVersion: 1.0\n", "1.0.0", ""},
		{"a.tar.gz", sdist, "Name: a\nVersion: 1.0.1.dev3+g1234\n", "v1.0.1", "but the tag"},
		{"a.tar.gz", "a-1/main.c", "int main;", "v1", ""},
		{"a.bin", npm, `{"version": "0.1.0"}`, "v1.0.0", ""},
	} {
		err := CheckVersion(t.Context(), c.name, packOne(t, c.name, c.member, c.content), c.tag)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %q at the tag %s: %v, want %q", c.name, c.content, c.tag, err, c.want)
		}
	}
	if err := CheckVersion(t.Context(), "text.tgz", "version.go", "v1"); err != nil {
		t.Errorf("a file that is no archive: %v", err)
	}
}
