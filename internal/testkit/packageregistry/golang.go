package packageregistry

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
)

// GoModule is one version of a module on a Go module proxy.
type GoModule struct {
	Path, Version string
	// Files are by their path in the module. A go.mod is made if it is missing.
	Files map[string]string
}

// Go is a Go module proxy.
type Go struct {
	// Sum is the go.sum of a project that needs all its modules.
	Sum   string
	files map[string][]byte // by path on the proxy
}

// NewGo returns a proxy with these modules.
func NewGo(modules ...GoModule) (*Go, error) {
	r := &Go{files: map[string][]byte{}}
	for _, m := range modules {
		if err := r.add(m); err != nil {
			return nil, fmt.Errorf("packing %s %s: %w", m.Path, m.Version, err)
		}
	}
	return r, nil
}

func (r *Go) add(m GoModule) error {
	escaped, err := module.EscapePath(m.Path)
	if err != nil {
		return err
	}
	version, err := module.EscapeVersion(m.Version)
	if err != nil {
		return err
	}
	files := maps.Clone(m.Files)
	if files == nil {
		files = map[string]string{}
	}
	if files["go.mod"] == "" {
		files["go.mod"] = "module " + m.Path + "\n\ngo 1.20\n"
	}
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		w, err := z.Create(m.Path + "@" + m.Version + "/" + name)
		if err != nil {
			return err
		}
		if _, err := io.WriteString(w, files[name]); err != nil {
			return err
		}
	}
	if err := z.Close(); err != nil {
		return err
	}
	base := "/" + escaped + "/@v/" + version
	r.files[base+".zip"], r.files[base+".mod"] = out.Bytes(), []byte(files["go.mod"])
	r.files[base+".info"] = fmt.Appendf(nil, `{"Version":%q,"Time":"2020-01-01T00:00:00Z"}`, m.Version)
	whole, err := hashZip(out.Bytes())
	if err != nil {
		return err
	}
	mod, err := dirhash.Hash1([]string{"go.mod"}, func(string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(files["go.mod"])), nil
	})
	r.Sum += fmt.Sprintf("%s %s %s\n%[1]s %[2]s/go.mod %[4]s\n", m.Path, m.Version, whole, mod)
	return err
}

// hashZip hashes a zip file as go.sum does, for which it must lie on the disk.
func hashZip(raw []byte) (string, error) {
	f, err := os.CreateTemp("", "module-*.zip")
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(raw)
	cerr := f.Close()
	if err == nil {
		err = cerr
	}
	if err != nil {
		return "", err
	}
	return dirhash.HashZip(f.Name(), dirhash.Hash1)
}

// ServeHTTP implements http.Handler.
func (r *Go) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	content, ok := r.files[q.URL.Path]
	if !ok {
		http.Error(w, "not found: no such module", http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	serveFile(w, q, content)
}
