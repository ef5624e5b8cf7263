package detect

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// table is a table of a TOML file. Its methods return the zero value for a key that is missing or has another type, so
// that one odd key does not hide the others.
type table map[string]any

func (t table) table(key string) table {
	m, _ := t[key].(map[string]any)
	return m
}

func (t table) text(key string) string {
	s, _ := t[key].(string)
	return s
}

func (t table) texts(key string) (all []string) {
	list, _ := t[key].([]any)
	for _, v := range list {
		if s, ok := v.(string); ok {
			all = append(all, s)
		}
	}
	return all
}

// tables returns the array of tables that [[key]] declares.
func (t table) tables(key string) (all []table) {
	list, _ := t[key].([]any)
	for _, v := range list {
		if m, ok := v.(map[string]any); ok {
			all = append(all, m)
		}
	}
	return all
}

// toml parses a TOML file. It returns an empty table if the file does not exist.
func (t *tree) toml(name string) table {
	out := map[string]any{}
	if err := toml.Unmarshal([]byte(t.text(name)), &out); err != nil {
		line := 0
		if at, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, _ = at.Position()
		}
		t.fail("reading %s: line %d: %w", name, line, err)
	}
	return out
}

// crates collects the programs and libraries from the Cargo.toml files of a package or workspace.
type crates struct {
	*tree
	root     table
	programs []string
	library  []string // files that libraries leave
	outside  bool     // some crate needs others that are not in this directory
	member   bool     // some crate needs a workspace or a sibling above this directory
	version  string
}

func lookRust(t *tree, file string) *Project {
	c := &crates{tree: t, root: t.toml(file)}
	p := c.project()
	if c.root["workspace"] != nil {
		p.members, p.excluded = append(sortedKeys(c.packages()), "."), c.root.table("workspace").texts("exclude")
	}
	return p
}

func (c *crates) project() *Project {
	t := c.tree
	if c.root["package"] != nil && len(c.root.table("workspace").texts("default-members")) == 0 {
		c.addCrate(".", c.root) // cargo builds the package at the top alone
	} else {
		c.members()
	}
	if toolchain := t.toml("rust-toolchain.toml").table("toolchain").text("channel"); numbers.FindString(toolchain) != "" && older(c.version, toolchain) {
		c.version = toolchain
	}
	p := &Project{Command: []string{"cargo", "build", "--release"}, Tools: []Tool{tool("cargo", c.version)}}
	switch {
	case t.isFile("Cargo.lock"):
		p.Command = append(p.Command, "--locked")
		if strings.Contains(t.text("Cargo.lock"), "\nsource = ") && !c.vendored() {
			p.Locks = []string{"Cargo.lock"}
		}
	case c.outside && len(c.programs) == 0 && !c.member:
		return c.unlockedLibrary()
	case c.outside:
		// In a member of a workspace, cargo generate-lockfile would update every version in the workspace's lock file.
		t.fail("Cargo.toml needs other crates, but there is no Cargo.lock: run `cargo fetch` in the project first to create that file. If " +
			"the project is a member of a workspace, give the workspace's directory instead, which has the lock file")
	}
	names := c.programs
	if len(names) == 0 {
		names = c.library
		p.library = "this is a library without programs, so the result is the compiled library"
		p.Notes = append(p.Notes, p.library)
	}
	release := c.outputDir()
	for _, name := range names {
		p.Outputs = append(p.Outputs, path.Join(release, name))
	}
	slices.Sort(p.Outputs)
	p.Outputs = slices.Compact(p.Outputs)
	p.Release = c.releaseJobs(p)
	c.setTest(p)
	return p
}

// config reads the project's cargo settings, from .cargo/config.toml or .cargo/config.
func (c *crates) config() table { return c.toml(c.first(".cargo/config.toml", ".cargo/config")) }

// vendored reports whether the project's cargo settings take third-party crates from a directory inside the project.
func (c *crates) vendored() bool {
	for _, source := range c.config().table("source") {
		if s, ok := source.(map[string]any); ok && fs.ValidPath(path.Clean(table(s).text("directory"))) && c.isDir(path.Clean(table(s).text("directory"))) {
			return true
		}
	}
	return false
}

// outputDir returns the directory in which cargo build --release puts its results.
func (c *crates) outputDir() string {
	b := c.config().table("build")
	dir := "target"
	if own := path.Clean(b.text("target-dir")); own != "." && isSafePath(own) {
		dir = own
	}
	if triple := b.text("target"); isSafePath(triple) {
		dir = path.Join(dir, strings.TrimSuffix(triple, ".json"))
	}
	return path.Join(dir, "release")
}

// members reads the packages of a workspace that cargo builds.
func (c *crates) members() {
	w := c.root.table("workspace")
	patterns := w.texts("default-members")
	if len(patterns) == 0 {
		patterns = w.texts("members")
	}
	all := c.manifests(patterns)
	for _, dir := range slices.Sorted(maps.Keys(all)) {
		c.addCrate(dir, all[dir])
	}
}

// manifests returns the Cargo.toml of each workspace member that matches one of the patterns, keyed by the member's
// directory.
func (c *crates) manifests(patterns []string) map[string]table {
	all := map[string]table{}
	for _, pattern := range patterns {
		dirs, err := fs.Glob(c.files, path.Clean(pattern))
		if err != nil {
			c.fail("Cargo.toml has a malformed members pattern: %q", pattern)
		}
		for _, dir := range dirs {
			if name := path.Join(dir, "Cargo.toml"); !slices.Contains(c.root.table("workspace").texts("exclude"), dir) && c.isFile(name) {
				all[dir] = c.toml(name)
			}
		}
	}
	return all
}

// addCrate adds the programs and libraries that one package builds.
func (c *crates) addCrate(dir string, t table) {
	pkg := t.table("package")
	name := pkg.text("name")
	for _, v := range []string{pkg.text("rust-version"), c.root.table("workspace").table("package").text("rust-version"), editions[pkg.text("edition")]} {
		if older(c.version, v) {
			c.version = v
		}
	}
	for _, key := range []string{"dependencies", "build-dependencies", "dev-dependencies"} {
		for name := range t.table(key) {
			sibling := c.dependency(t.table(key), name).text("path")
			c.outside = c.outside || sibling == ""
			if t.table(key).table(name)["workspace"] == true {
				c.member = c.member || c.root["workspace"] == nil
			} else {
				c.member = c.member || !fs.ValidPath(path.Join(dir, sibling))
			}
		}
	}
	for key := range pkg {
		c.member = c.member || pkg.table(key)["workspace"] == true && c.root["workspace"] == nil
	}
	bins := c.bins(dir, name, pkg["autobins"] != false)
	for _, b := range t.tables("bin") {
		other := b.text("name")
		bins = slices.DeleteFunc(bins, func(n string) bool { return n == other || n == name && b.text("path") == "src/main.rs" })
		if len(b.texts("required-features")) == 0 { // without the features cargo leaves it out
			bins = append(bins, other)
		}
	}
	for _, b := range bins {
		if isSafePath(b) {
			c.programs = append(c.programs, b)
		}
	}
	if lib := t.table("lib"); c.isFile(path.Join(dir, "src/lib.rs")) || lib.text("path") != "" {
		c.addLibraries(name, lib)
	}
}

// editions maps each Rust edition to the first version of Rust that supports it.
var editions = map[string]string{"2021": "1.56", "2024": "1.85"}

// bins returns the names of the programs that cargo discovers automatically, in src/main.rs and src/bin.
func (c *crates) bins(dir, name string, find bool) (names []string) {
	if c.isFile(path.Join(dir, "src/main.rs")) {
		names = append(names, name)
	}
	if !find {
		return names
	}
	for _, e := range c.list(path.Join(dir, "src/bin")) {
		if base, isRust := strings.CutSuffix(e.Name(), ".rs"); isRust {
			names = append(names, base)
		} else if c.isFile(path.Join(dir, "src/bin", e.Name(), "main.rs")) {
			names = append(names, e.Name())
		}
	}
	return names
}

// addLibraries adds the files that a library builds, one for each of its crate types.
func (c *crates) addLibraries(name string, lib table) {
	if own := lib.text("name"); own != "" {
		name = own
	}
	if name = strings.ReplaceAll(name, "-", "_"); !isSafePath(name) {
		return
	}
	types := lib.texts("crate-type")
	if lib["proc-macro"] == true {
		types = []string{"proc-macro"}
	} else if len(types) == 0 {
		types = []string{"lib"}
	}
	for _, kind := range types {
		ending, ok := map[string]string{"lib": ".rlib", "rlib": ".rlib", "staticlib": ".a", "cdylib": ".so", "dylib": ".so", "proc-macro": ".so"}[kind]
		if ok {
			c.library = append(c.library, "lib"+name+ending)
		}
	}
}
