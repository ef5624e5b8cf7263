package cargo

import (
	"bytes"
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/packageregistry"
)

// Whatever a lock file has in it, its crates have names that are safe in paths and URLs.
func FuzzLock(f *testing.F) {
	files, err := filepath.Glob("testdata/*.lock")
	if err != nil || len(files) == 0 {
		f.Fatal("no lock files", err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		crates, err := parseLock(bytes.NewReader(text), "Cargo.lock")
		if err != nil {
			return
		}
		for _, c := range crates {
			if stem := c.stem(); stem != path.Base(stem) || strings.HasPrefix(stem, ".") || strings.ContainsAny(c.url(), " \n") {
				t.Errorf("%q has the package URL %q", stem, c.url())
			}
			if indexPath(c.name) != path.Clean(indexPath(c.name)) {
				t.Error(indexPath(c.name))
			}
			if c.from.kind != git && !c.unused && len(c.sum.Hex) != 64 {
				t.Errorf("%s has the hash %q", c.stem(), c.sum.Hex)
			}
		}
	})
}

// Whatever settings say, each source is replaced in the build, or the error says why not.
func FuzzSettings(f *testing.F) {
	f.Add("[source.crates-io]\nreplace-with = 'a'\n[source.a]\nregistry = 'sparse+https://a.com/'\n[registries]\nb = { index = 'https://b.com', token = 'c' }")
	f.Add(vendor + "[http]\nproxy = 'a'")
	f.Add("include = [{ path = 'a', optional = true }]\n[source.crates-io]\ngit = 'https://a.com'\nbranch = 'b'")
	f.Fuzz(func(t *testing.T, text string) {
		s := &settings{}
		if readTOML(strings.NewReader(text), s) != nil {
			return
		}
		s.resolve("/project", false)
		if _, err := s.includes(); err != nil {
			return
		}
		r, err := s.route(cratesIO)
		if err != nil {
			return
		}
		b := newBuild("cargo")
		by, err := b.replaceSource(&crate{from: cratesIO, source: "registry+" + cratesIO.at}, s, r, localRegistry)
		if err != nil {
			t.Fatal(err)
		}
		written, err := b.encodeSettings()
		if err != nil {
			t.Fatal(err)
		}
		// Cargo joins the settings in this way. Those of the project count more.
		again := &settings{}
		if err := readTOML(bytes.NewReader(written), again); err != nil {
			t.Fatalf("%v in\n%s", err, written)
		}
		s.mergeDefaults(again)
		if end, err := s.route(cratesIO); err != nil || end.end != (source{kind: localRegistry, at: "cargo/" + by.dir()}) {
			t.Errorf("with\n%s\ncrates come from %v, %v", written, end, err)
		}
	})
}

// Whatever a crate's Cargo.toml says, its line of the index is one line of JSON with its name.
func FuzzCrate(f *testing.F) {
	text, err := os.ReadFile("testdata/published/Cargo.toml")
	if err != nil {
		f.Fatal(err)
	}
	r, err := packageregistry.NewCargo(crates...)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text, false)
	for _, c := range crates {
		f.Add(r.Crate(c.Name, c.Version), true)
	}
	f.Fuzz(func(t *testing.T, content []byte, packed bool) {
		if !packed {
			content = pack("x-1.0.0/Cargo.toml", string(content))
		}
		m, err := unpackManifest(bytes.NewReader(content), "x-1.0.0")
		if err != nil {
			return
		}
		line, err := m.indexLine(&crate{name: m.Package.Name, version: m.Package.Version, from: cratesIO})
		if err != nil {
			return
		}
		var e entry
		if err := json.Unmarshal(line, &e); err != nil || e.Name != m.Package.Name || bytes.Contains(line, []byte("\n")) {
			t.Errorf("%s: %v", line, err)
		}
	})
}
