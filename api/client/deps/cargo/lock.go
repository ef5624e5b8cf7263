package cargo

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"gavel/api/client/deps/fetch"
)

// crate is a package that a lock file names and that is not the project's own.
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

// failed says of an error that it is about this crate.
func (c *crate) failed(err error) error {
	return fmt.Errorf("%s names %s: %w", c.lock, c.label(), err)
}

// address returns the URL of the crate's registry to the letter, because cargo compares it so when it
// checks whether the lock file is up to date.
func (c *crate) address() string { return strings.TrimPrefix(c.source, string(gitIndex)+"+") }

// table returns the keys by which settings name the crate's source.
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

// stem is the name of a crate's file without its ending, and of the directory in it.
func (c *crate) stem() string { return c.name + "-" + c.version }

// needed returns the crate that the lock file has for a dependency of this one, or nil.
func (c *crate) needed(name string) *crate {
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

// Names and versions become parts of paths and URLs, so only those that cargo allows are read.
var (
	crateName    = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_-]*$`)
	crateVersion = regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+(-[A-Za-z0-9.-]+)?(\+[A-Za-z0-9.-]+)?$`)
)

// readLock returns the crates of a lock file that are not the project's own. Those from git have no
// hash. name is the file as the user wrote it.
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
		if c, err := p.identity(); err != nil {
			return nil, err
		} else if c != nil {
			c.unused = true
			out = append(out, c)
		}
	}
	for _, p := range all.Package {
		if c, err := p.crate(all.Metadata); err != nil {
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

// identity checks who a package is. It returns nil for one of the project.
func (p *lockPackage) identity() (*crate, error) {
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

// crate returns a package with its hash, or nil for one of the project. sums are the hashes that stand
// apart from the packages.
func (p *lockPackage) crate(sums map[string]string) (*crate, error) {
	c, err := p.identity()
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
