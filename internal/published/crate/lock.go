package crate

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"gavel/internal/published/ecosystem"
)

// registrySources are the two names that cargo has for its default registry.
var registrySources = []string{"registry+https://github.com/rust-lang/crates.io-index", "sparse+https://index.crates.io/"}

type lock struct {
	Version  int
	Package  []locked
	Metadata map[string]string // the first format has the checksums here
}

type locked struct {
	Name, Version, Source, Checksum string
	Dependencies                    []string
}

// readLock parses a Cargo.lock. It returns an error for an unknown key.
func readLock(files ecosystem.Files, name string) (l lock, _ error) {
	t, err := readTOML(files, name)
	if err != nil {
		return l, err
	}
	packages, _ := t["package"].([]any)
	for i, value := range append([]any{t}, packages...) {
		known := []string{"name", "version", "source", "checksum", "dependencies"}
		if i == 0 {
			known = []string{"version", "package", "metadata"}
		}
		entry, _ := value.(table)
		for key := range entry {
			if !slices.Contains(known, key) {
				return l, fmt.Errorf("it has the unknown key %s", key)
			}
		}
	}
	text, _ := files.Read(name) // readTOML has read it
	err = toml.Unmarshal(text, &l)
	return l, err
}

func (c *crate) judgeLock(hasPrograms bool) {
	against := path.Join(c.source.topDir, lockFile)
	if !ecosystem.Paths(c.commit.Paths()).Has(against) {
		against = ""
	}
	if !c.shipped.Has(lockFile) {
		if hasPrograms && against != "" {
			c.hazard("it lacks the commit's Cargo.lock, so cargo install --locked takes other versions")
		}
		return
	}
	v := c.lockVerdict(against, hasPrograms)
	v.Against = against
	c.Metadata[lockFile] = v
}

func (c *crate) lockVerdict(against string, hasPrograms bool) ecosystem.Verdict {
	text, _ := c.pkg.Read(lockFile) // readLock reports a file that cannot be read
	if committed, ok := c.commit.Read(against); ok && bytes.Equal(text, committed) {
		return ecosystem.Judge(ecosystem.Agrees, "it is the commit's Cargo.lock")
	}
	theirs, err := readLock(c.pkg, lockFile)
	if err != nil {
		return ecosystem.Judge(ecosystem.Contradicts, "it cannot be read: %q", err)
	}
	ours, _ := readLock(c.commit, against) // without it, no version is the commit's
	var others, siblings []string
	for _, p := range theirs.Package {
		switch {
		case p.Source == "" && p.Name == c.name && p.Version == c.version:
		case !slices.Contains(registrySources, p.Source):
			return ecosystem.Judge(ecosystem.Contradicts, "it takes %q from %q, which is not the registry", p.Name, p.Source)
		case ours.hasInWorkspace(p):
			siblings = append(siblings, fmt.Sprintf("%q", p.Name+" "+p.Version))
		case !ours.pins(p):
			others = append(others, fmt.Sprintf("%q", p.Name+" "+p.Version))
		}
	}
	switch lost := theirs.lostPinsOf(ours, c.name); {
	case !hasPrograms:
		c.note("cargo generated Cargo.lock when it packed the crate. It ignores that file when another crate uses this library")
		return ecosystem.Judge(ecosystem.Agrees, "it is a library's generated lock file, and names only the registry")
	case len(others) > 0:
		return ecosystem.Judge(ecosystem.Unread, "cargo install --locked takes versions that the commit does not pin: %s", strings.Join(others, ", "))
	case len(lost) > 0:
		return ecosystem.Judge(ecosystem.Unread, "it lacks a part of the commit's lock file, so cargo install --locked may take other versions of: %s", strings.Join(lost, ", "))
	case !ours.hasEdgesOf(theirs):
		return ecosystem.Judge(ecosystem.Unread, "it links its packages otherwise than the commit's lock file")
	}
	if len(siblings) > 0 {
		c.note("its lock file takes crates of the same workspace from the registry, and these were not checked: %s", strings.Join(siblings, ", "))
	}
	return ecosystem.Judge(ecosystem.Agrees, "it names only versions that the commit pins")
}

// hasInWorkspace reports whether the lock file has a package in this version as a member of its workspace. When cargo packs a crate,
// it takes such a sibling from the registry.
func (l lock) hasInWorkspace(p locked) bool {
	return p.Checksum != "" && slices.ContainsFunc(l.Package, func(own locked) bool {
		return own.Name == p.Name && own.Version == p.Version && own.Source == ""
	})
}

func (l lock) pins(p locked) bool {
	return p.Checksum != "" && slices.ContainsFunc(l.Package, func(own locked) bool {
		return own.Name == p.Name && own.Version == p.Version && own.Checksum == p.Checksum
	})
}

// lostPinsOf returns the dependencies that the commit's lock file pins for the crate, and that l lacks. cargo install resolves
// such a dependency anew, unless it is optional or only for a sibling's tests.
func (l lock) lostPinsOf(committed lock, crate string) (lost []string) {
	has := map[[2]string]bool{}
	for _, p := range l.Package {
		has[[2]string{p.Name, p.Version}] = true
	}
	edges := l.edges()
	for edge := range committed.edges() {
		isNeeded := edge[0] == crate || has[[2]string(edge[:2])]
		if isNeeded && (!edges[edge] || !has[[2]string(edge[2:])]) {
			lost = append(lost, fmt.Sprintf("%q for %q", edge[2], edge[0]))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(lost)))
}

// hasEdgesOf reports whether the lock file l agrees with another lock file, the argument `part`. They agree if each
// dependency in `part` resolves to the same version in l. An empty l agrees with everything.
func (l lock) hasEdgesOf(part lock) bool {
	edges := l.edges()
	for edge := range part.edges() {
		if !edges[edge] && len(l.Package) > 0 {
			return false
		}
	}
	return true
}

// edges returns the lock file's dependency edges, each as {package, version, dependency, version}. It fills in a
// dependency's version, which the file omits if there is only one.
func (l lock) edges() map[[4]string]bool {
	versions, edges := map[string]string{}, map[[4]string]bool{}
	for _, p := range l.Package {
		versions[p.Name] = p.Version
	}
	for _, p := range l.Package {
		for _, dependency := range p.Dependencies {
			name, version, hasVersion := strings.Cut(dependency, " ")
			version, _, _ = strings.Cut(version, " ")
			if !hasVersion {
				version = versions[name]
			}
			edges[[4]string{p.Name, p.Version, name, version}] = true
		}
	}
	return edges
}
