package cargo

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"gavel/internal/testkit/packageregistry"
)

// pack packs one file as the whole of a crate.
func pack(name, text string) []byte {
	var out bytes.Buffer
	packed := gzip.NewWriter(&out)
	archive := tar.NewWriter(packed)
	_ = archive.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(text))})
	_, _ = archive.Write([]byte(text))
	_ = archive.Close()
	_ = packed.Close()
	return out.Bytes()
}

// When cargo publishes a crate, it tells the registry what belongs into the index. The same follows
// from the Cargo.toml in the crate. testdata has both, as cargo 1.95 sent them.
func TestIndexOfPublishedCrate(t *testing.T) {
	text, err := os.ReadFile("testdata/published/Cargo.toml")
	if err != nil {
		t.Fatal(err)
	}
	sent, err := os.ReadFile("testdata/published/metadata.json")
	if err != nil {
		t.Fatal(err)
	}
	from, err := registryAt("sparse+https://crates.example.com/index/")
	if err != nil {
		t.Fatal(err)
	}
	c := &crate{name: "Every-thing", version: "1.2.3-rc.1+native.4", from: from}
	m, err := unpackManifest(bytes.NewReader(pack(c.stem()+"/Cargo.toml", string(text))), c.stem())
	if err != nil {
		t.Fatal(err)
	}
	line, err := m.indexLine(c)
	if err != nil {
		t.Fatal(err)
	}
	sameIndex(t, c.name, string(line), published(t, sent))
}

// published returns the line of an index for what cargo sent, as the documentation of registries
// describes it.
func published(t *testing.T, sent []byte) string {
	var all map[string]any
	if err := json.Unmarshal(sent, &all); err != nil {
		t.Fatal(err)
	}
	for _, d := range all["deps"].([]any) {
		d := d.(map[string]any)
		d["req"], d["package"] = strings.TrimPrefix(d["version_req"].(string), "^"), nil
		if as := d["explicit_name_in_toml"]; as != nil {
			d["package"], d["name"] = d["name"], as
		}
		delete(d, "version_req")
		delete(d, "explicit_name_in_toml")
	}
	old, extended := map[string]any{}, map[string]any{}
	for name, parts := range all["features"].(map[string]any) {
		old[name] = parts
		if text, _ := json.Marshal(parts); bytes.Contains(text, []byte("dep:")) {
			extended[name] = parts
			delete(old, name)
		}
	}
	line, err := json.Marshal(map[string]any{
		"name": all["name"], "vers": all["vers"], "deps": all["deps"], "features": old, "features2": extended, "v": 2,
		"links": all["links"], "rust_version": all["rust_version"], "cksum": "", "yanked": false,
	})
	if err != nil {
		t.Fatal(err)
	}
	return string(line)
}

// Crates of the first years have other words for the same, and requirements that nothing checked.
func TestIndexOfOldCrate(t *testing.T) {
	const text = "[project]\nname = 'old'\nversion = '0.1.0'\nrust-version = 'nightly'\n[dependencies]\na = '*'\nb = { git = 'https://example.com/b' }\n[dependencies.c]\nversion = '1'\ndefault_features = false\n[build_dependencies]\nd = '1'\n[dev_dependencies]\ne = '1'\n"
	c := &crate{name: "old", version: "0.1.0", from: cratesIO}
	m, err := unpackManifest(bytes.NewReader(pack("old-0.1.0/Cargo.toml", text)), c.stem())
	if err != nil {
		t.Fatal(err)
	}
	line, err := m.indexLine(c)
	if err != nil {
		t.Fatal(err)
	}
	need := func(name, wanted, kind, more string) string {
		return `{"name":"` + name + `","req":"` + wanted + `","features":[],"optional":false,"default_features":` + more + `,"target":null,"kind":"` + kind + `","registry":null,"package":null}`
	}
	want := `{"name":"old","vers":"0.1.0","deps":[` + strings.Join([]string{need("a", "*", "normal", "true"), need("b", "*", "normal", "true"), need("c", "1", "normal", "false"), need("d", "1", "build", "true"), need("e", "1", "dev", "true")}, ",") + `],"cksum":"","features":{},"yanked":false}`
	if string(line) != want {
		t.Errorf("%s\nwant\n%s", line, want)
	}
}

// Whoever published a crate may have known its registry by another URL than the lock file.
func TestIndexOfMovedRegistry(t *testing.T) {
	r, err := packageregistry.NewCargoAt("https://old.example.com/index.git", packageregistry.CargoCrate{Name: "outer", Version: "0.2.0", Dependencies: []packageregistry.CargoDependency{
		{Name: "inner", Version: "0.1"}, {Name: "other", Version: "0.1"}, {Name: "log", Version: "0.4", Registry: packageregistry.CratesIO},
	}})
	if err != nil {
		t.Fatal(err)
	}
	const lock = "[[package]]\nname = '%'\nversion = '0.1.0'\nsource = 'sparse+https://new.example.com/'\nchecksum = '0000000000000000000000000000000000000000000000000000000000000000'\n"
	all, err := parseLock(strings.NewReader(strings.Replace(lock, "%", "inner", 1)+strings.Replace(strings.Replace(lock, "%", "outer", 1), "0.1.0", "0.2.0", 1)+"dependencies = ['inner', 'log']\n"), "Cargo.lock")
	if err != nil {
		t.Fatal(err)
	}
	c := all[1]
	m, err := unpackManifest(bytes.NewReader(r.Crate("outer", "0.2.0")), c.stem())
	if err != nil {
		t.Fatal(err)
	}
	line, err := m.indexLine(c)
	if err != nil {
		t.Fatal(err)
	}
	var e struct {
		Deps []struct{ Name, Registry string }
	}
	if err := json.Unmarshal(line, &e); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"", packageregistry.CratesIO, "https://old.example.com/index.git"} {
		if e.Deps[i].Registry != want {
			t.Errorf("%s is from %q, want %q", e.Deps[i].Name, e.Deps[i].Registry, want)
		}
	}
}

func TestCratesThatCannotBeUsed(t *testing.T) {
	for _, c := range []struct {
		file []byte
		want string
	}{
		{nil, "the archive is not a gzip file"},
		{pack("x-1.0.0/Cargo.toml", "")[:40], "the archive is damaged"},
		{pack("x-1.0.0/src/lib.rs", ""), "the archive has no Cargo.toml"},
		{pack("x-1.0.0/Cargo.toml", "a"), "its Cargo.toml: line 1: "},
		{pack("x-1.0.0/Cargo.toml", "[package]\nname = 'y'\nversion = '1.0.0'"), `its Cargo.toml describes a different crate, "y 1.0.0"`},
		{pack("x-1.0.0/Cargo.toml", "[package]\nname = 'x'\nversion = '1.0.0'\n[dependencies]\ny = 3"), "dependency y in its Cargo.toml: the version is missing"},
	} {
		m, err := unpackManifest(bytes.NewReader(c.file), "x-1.0.0")
		if err == nil {
			_, err = m.indexLine(&crate{name: "x", version: "1.0.0", from: cratesIO})
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %s", err, c.want)
		}
	}
}
