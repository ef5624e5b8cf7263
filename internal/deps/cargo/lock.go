package cargo

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
)

// crate is an external package that a lock file lists, as opposed to a package of the project itself.
type crate struct {
	name, version string
	from          source
	source        string // the same as the lock file writes it
	sum           fetch.Sum
	needs         []string // the lock file's entries for it: NAME, NAME VERSION or NAME VERSION (SOURCE)
	beside        []*crate // all of the same lock file
	lock          string   // that file, as the user wrote it
	unused        bool     // it is a patch that no package needs
}

// wrapError prefixes err with the names of the lock file and the crate.
func (c *crate) wrapError(err error) error {
	return fmt.Errorf("%s names %s: %w", c.lock, c.label(), err)
}

// address returns the URL of the crate's registry exactly as the lock file spells it. Cargo compares the exact text
// when it checks whether the lock file is up to date.
func (c *crate) address() string { return strings.TrimPrefix(c.source, string(gitIndex)+"+") }

// table returns the [source.NAME] table that identifies the crate's source in cargo's settings.
func (c *crate) table() sourceTable {
	if c.from.kind != git {
		return sourceTable{Registry: c.address()}
	}
	t := sourceTable{Git: c.from.at}
	switch key, value, _ := strings.Cut(c.from.ref, "="); key {
	case "branch":
		t.Branch = value
	case "tag":
		t.Tag = value
	case "rev":
		t.Rev = value
	}
	return t
}

func (c *crate) label() string { return c.name + " " + c.version }

// stem returns NAME-VERSION. That is the name of the crate's file without its extension, and of the directory inside
// that file.
func (c *crate) stem() string { return c.name + "-" + c.version }

// lockedDependency returns the crate to which the lock file resolves c's dependency `name`, or nil.
func (c *crate) lockedDependency(name string) *crate {
	for _, need := range c.needs {
		words := strings.Fields(need)
		if len(words) == 0 || words[0] != name {
			continue
		}
		for _, other := range c.beside {
			if other.name == name && !other.unused && (len(words) < 2 || other.version == words[1]) && (len(words) < 3 || words[2] == "("+other.source+")") {
				return other
			}
		}
	}
	return nil
}

type lockFile struct {
	Package  []lockPackage     `toml:"package"`
	Root     *lockPackage      `toml:"root"`     // cargo wrote it before 2018
	Metadata map[string]string `toml:"metadata"` // version 1 has the hashes here
	Patch    struct {
		Unused []lockPackage `toml:"unused"`
	} `toml:"patch"`
}

type lockPackage struct {
	Name         string   `toml:"name"`
	Version      string   `toml:"version"`
	Source       string   `toml:"source"`
	Checksum     string   `toml:"checksum"`
	Dependencies []string `toml:"dependencies"`
}

// These patterns match the crate names and versions that cargo allows. Others are refused, because names and versions
// become parts of paths and URLs.
var (
	crateName    = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_-]*$`)
	crateVersion = lazyregexp.New(`^[0-9]+\.[0-9]+\.[0-9]+(-[A-Za-z0-9.-]+)?(\+[A-Za-z0-9.-]+)?$`)
)

// readLock returns the external crates that a lock file lists. Crates from git have no hash. name is the lock file's
// path as the user wrote it.
func readLock(path, name string) ([]*crate, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	crates, err := parseLock(f, name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return crates, nil
}

func parseLock(text io.Reader, name string) ([]*crate, error) {
	var all lockFile
	if err := readTOML(text, &all); err != nil {
		return nil, err
	}
	if len(all.Package) == 0 && all.Root == nil {
		return nil, errors.New("the file lists no package, not even the project: restore the file from version control")
	}
	var out []*crate
	for _, p := range all.Patch.Unused {
		if c, err := p.toCrate(); err != nil {
			return nil, err
		} else if c != nil {
			c.unused = true
			out = append(out, c)
		}
	}
	for _, p := range all.Package {
		if c, err := p.toCrateWithHash(all.Metadata); err != nil {
			return nil, err
		} else if c != nil {
			out = append(out, c)
		}
	}
	for _, c := range out {
		c.lock, c.beside = name, out
	}
	return out, nil
}

// toCrate validates a package's name, version and source, and returns it as a crate without a hash. It returns nil for
// a package of the project itself.
func (p *lockPackage) toCrate() (*crate, error) {
	if p.Source == "" {
		return nil, nil
	}
	if !crateName.MatchString(p.Name) || !crateVersion.MatchString(p.Version) {
		return nil, fmt.Errorf("%.100q is not a valid crate name and version", p.Name+" "+p.Version)
	}
	c := &crate{name: p.Name, version: p.Version, source: p.Source, needs: p.Dependencies}
	var err error
	if c.from, err = parseSource(p.Source); err != nil {
		return nil, fmt.Errorf("%s: %w", c.label(), err)
	}
	return c, nil
}

// toCrateWithHash returns the package as a crate with its hash, or nil for a package of the project itself. sums is the lock
// file's [metadata] table, in which version 1 of the format stores the hashes.
func (p *lockPackage) toCrateWithHash(sums map[string]string) (*crate, error) {
	c, err := p.toCrate()
	if err != nil || c == nil || c.from.kind == git {
		return c, err
	}
	sum := p.Checksum
	if sum == "" {
		sum = sums[fmt.Sprintf("checksum %s %s (%s)", p.Name, p.Version, p.Source)]
	}
	switch sum {
	case "":
		return nil, fmt.Errorf("%s has no hash: run `cargo fetch` in the project, which adds the hash and keeps the version", c.label())
	case "<none>":
		return nil, fmt.Errorf("%s has no hash, because it was locked without a registry: remove its line with <none> and run `cargo fetch` in the project, which adds the hash and keeps the version", c.label())
	}
	if c.sum, err = fetch.ParseHex(fetch.SHA256, sum); err != nil {
		return nil, fmt.Errorf("%s: %w", c.label(), err)
	}
	return c, nil
}
