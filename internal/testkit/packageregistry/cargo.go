package packageregistry

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// CargoCrate is one version of a crate of a Cargo registry.
type CargoCrate struct {
	Name, Version string
	// Files are by their path in the crate. Cargo.toml follows from the rest.
	Files        map[string]string
	Dependencies []CargoDependency
	Features     map[string][]string
	Links        string
	RustVersion  string
	Manifest     string // further lines of Cargo.toml, such as "[lib]\nproc-macro = true"
}

// CargoDependency is what a crate says of another one that it uses.
type CargoDependency struct {
	Name, Version string
	As            string // the name by which the code calls it, if it is another
	Features      []string
	Optional      bool
	Bare          bool   // without its default features
	Kind          string // dev or build; empty for the usual kind
	Target        string // such as cfg(unix) or x86_64-pc-windows-msvc
	Registry      string // index of its registry, if that is not the crate's own
}

// CratesIO is the index of the registry that cargo uses if nothing else is said.
const CratesIO = "https://github.com/rust-lang/crates.io-index"

// Cargo is a registry for cargo. It has a sparse index below /index/.
type Cargo struct {
	// Token, if set, is what every request must bring as its Authorization.
	Token string

	index  string // URL; empty if the registry stands for crates.io
	crates []CargoCrate
	files  map[string][]byte // by NAME/VERSION
}

// NewCargo returns a registry that stands for crates.io.
func NewCargo(crates ...CargoCrate) (*Cargo, error) { return NewCargoAt("", crates...) }

// NewCargoAt returns a registry beside crates.io. Lock files and crates name it by the URL of its
// index, such as sparse+http://127.0.0.1:1234/index/.
func NewCargoAt(index string, crates ...CargoCrate) (*Cargo, error) {
	r := &Cargo{index: index, crates: crates, files: map[string][]byte{}}
	for _, c := range crates {
		packed, err := c.pack(index)
		if err != nil {
			return nil, fmt.Errorf("packing %s %s: %w", c.Name, c.Version, err)
		}
		r.files[c.Name+"/"+c.Version] = packed
	}
	return r, nil
}

// CargoConfig returns the lines of .cargo/config.toml by which cargo takes crates from a registry
// at a URL, such as http://127.0.0.1:1234, in the place of crates.io.
func CargoConfig(url string) string {
	return fmt.Sprintf("[source.crates-io]\nreplace-with = \"kit\"\n\n[source.kit]\nregistry = \"sparse+%s/index/\"\n", url)
}

// Crate returns the file of a crate, or nil.
func (r *Cargo) Crate(name, version string) []byte { return r.files[name+"/"+version] }

// Index returns the lines that the index has for a crate, or nil.
func (r *Cargo) Index(name string) []byte {
	var out bytes.Buffer
	for _, c := range r.crates {
		if strings.EqualFold(c.Name, name) {
			sum := sha256.Sum256(r.Crate(c.Name, c.Version))
			line, err := json.Marshal(c.entry(hex.EncodeToString(sum[:])))
			if err != nil {
				return nil
			}
			out.Write(append(line, '\n'))
		}
	}
	return out.Bytes()
}

// ServeHTTP answers what cargo asks to resolve and to download.
func (r *Cargo) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if r.Token != "" && q.Header.Get("Authorization") != r.Token {
		w.Header().Set("WWW-Authenticate", "Cargo")
		http.Error(w, "this registry wants a token", http.StatusUnauthorized)
		return
	}
	answer := []byte(nil)
	if path, ok := strings.CutPrefix(q.URL.Path, "/index/"); path == "config.json" {
		answer, _ = json.Marshal(map[string]any{"dl": "http://" + q.Host + "/crates", "api": nil, "auth-required": r.Token != ""})
	} else if ok {
		answer = r.Index(path[strings.LastIndex(path, "/")+1:])
	} else if path, ok = strings.CutPrefix(q.URL.Path, "/crates/"); ok {
		answer = r.files[strings.TrimSuffix(path, "/download")]
	}
	if answer == nil {
		http.NotFound(w, q)
		return
	}
	serveFile(w, q, answer)
}

// entry is a crate's line in the index.
func (c CargoCrate) entry(sum string) map[string]any {
	deps := []map[string]any{}
	for _, d := range c.Dependencies {
		kind := d.Kind
		if kind == "" {
			kind = "normal"
		}
		entry := map[string]any{
			"name": d.Name, "req": d.Version, "features": append([]string{}, d.Features...), "optional": d.Optional,
			"default_features": !d.Bare, "target": orNull(d.Target), "kind": kind, "registry": orNull(d.Registry), "package": nil,
		}
		if d.As != "" {
			entry["name"], entry["package"] = d.As, d.Name
		}
		deps = append(deps, entry)
	}
	old, extended := map[string][]string{}, map[string][]string{}
	for name, needs := range c.Features {
		if slices.ContainsFunc(needs, func(n string) bool { return strings.HasPrefix(n, "dep:") || strings.Contains(n, "?/") }) {
			extended[name] = needs
		} else {
			old[name] = append([]string{}, needs...)
		}
	}
	entry := map[string]any{
		"name": c.Name, "vers": c.Version, "deps": deps, "cksum": sum, "features": old,
		"yanked": false, "links": orNull(c.Links), "rust_version": orNull(c.RustVersion),
	}
	if len(extended) > 0 {
		entry["features2"], entry["v"] = extended, 2
	}
	return entry
}

func orNull(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// manifest returns Cargo.toml as cargo publish writes it for a registry.
func (c CargoCrate) manifest(index string) string {
	var out strings.Builder
	fmt.Fprintf(&out, "[package]\nedition = \"2018\"\nname = %q\nversion = %q\n", c.Name, c.Version)
	if c.Links != "" {
		fmt.Fprintf(&out, "links = %q\n", c.Links)
	}
	if c.RustVersion != "" {
		fmt.Fprintf(&out, "rust-version = %q\n", c.RustVersion)
	}
	for _, d := range c.Dependencies {
		table, name := "dependencies", d.Name
		if d.Kind != "" {
			table = d.Kind + "-dependencies"
		}
		if d.Target != "" {
			table = fmt.Sprintf("target.%s.%s", strconv.Quote(d.Target), table)
		}
		if d.As != "" {
			name = d.As
		}
		fmt.Fprintf(&out, "\n[%s.%s]\nversion = %q\n", table, name, d.Version)
		if d.As != "" {
			fmt.Fprintf(&out, "package = %q\n", d.Name)
		}
		if len(d.Features) > 0 {
			fmt.Fprintf(&out, "features = %s\n", tomlList(d.Features))
		}
		if d.Optional {
			out.WriteString("optional = true\n")
		}
		if d.Bare {
			out.WriteString("default-features = false\n")
		}
		switch {
		case d.Registry == "" && index != "":
			fmt.Fprintf(&out, "registry-index = %q\n", index)
		case d.Registry != "" && d.Registry != CratesIO:
			fmt.Fprintf(&out, "registry-index = %q\n", d.Registry)
		}
	}
	if len(c.Features) > 0 {
		out.WriteString("\n[features]\n")
	}
	for _, name := range slices.Sorted(maps.Keys(c.Features)) {
		fmt.Fprintf(&out, "%q = %s\n", name, tomlList(c.Features[name]))
	}
	if c.Manifest != "" {
		out.WriteString("\n" + c.Manifest + "\n")
	}
	return out.String()
}

func tomlList(words []string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		quoted[i] = strconv.Quote(w)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// pack packs a crate as cargo does: below a directory with its name and version.
func (c CargoCrate) pack(index string) ([]byte, error) {
	files := maps.Clone(c.Files)
	if files == nil {
		files = map[string]string{}
	}
	files["Cargo.toml"] = c.manifest(index)
	return tarball(c.Name+"-"+c.Version, files, func(string) bool { return false })
}
