package cargo

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// entry is a version of a crate in the index of a registry.
type entry struct {
	Name        string              `json:"name"`
	Version     string              `json:"vers"`
	Needs       []indexDependency   `json:"deps"`
	Sum         string              `json:"cksum"`
	Features    map[string][]string `json:"features"`
	Features2   map[string][]string `json:"features2,omitempty"`
	Yanked      bool                `json:"yanked"`
	Links       string              `json:"links,omitempty"`
	RustVersion string              `json:"rust_version,omitempty"`
	Format      int                 `json:"v,omitempty"`
}

// indexDependency is one dependency of a crate, as a registry's index lists it.
type indexDependency struct {
	Name     string   `json:"name"` // by which the crate calls it
	Wanted   string   `json:"req"`
	Features []string `json:"features"`
	Optional bool     `json:"optional"`
	Default  bool     `json:"default_features"`
	Target   *string  `json:"target"`
	Kind     string   `json:"kind"`
	Registry *string  `json:"registry"` // nil: the one of the index
	Package  *string  `json:"package"`  // its own name, if Name is another
}

// indexPath returns the path of the file in a registry's index that lists the versions of a crate.
func indexPath(name string) string {
	name = strings.ToLower(name)
	return indexPrefix(name) + "/" + name
}

func indexPrefix(name string) string {
	switch len(name) {
	case 1, 2:
		return fmt.Sprint(len(name))
	case 3:
		return "3/" + name[:1]
	}
	return name[:2] + "/" + name[2:4]
}

// rustVersion matches the rust-version values that are valid in an index. Old versions of cargo published other forms,
// which current cargo refuses.
var rustVersion = lazyregexp.New(`^[0-9]+(\.[0-9]+){0,2}$`)

// indexLine returns the line that describes a crate in the index of its registry.
func (m *manifest) indexLine(c *crate) ([]byte, error) {
	if m.Package.Name != c.name || m.Package.Version != c.version {
		return nil, fmt.Errorf("its Cargo.toml describes a different crate, %.100q", m.Package.Name+" "+m.Package.Version)
	}
	e := entry{Name: c.name, Version: c.version, Needs: []indexDependency{}, Sum: c.sum.Hex, Features: map[string][]string{}, Links: m.Package.Links}
	if rustVersion.MatchString(m.Package.RustVersion) {
		e.RustVersion = m.Package.RustVersion
	}
	for name, parts := range m.Features {
		if parts == nil {
			parts = []string{}
		}
		if !slices.ContainsFunc(parts, isNewFeature) {
			e.Features[name] = parts
			continue
		}
		// Cargos that do not know this syntax fail if they find it in the old place.
		set(&e.Features2, name, parts)
		e.Format = 2
	}
	if err := e.addDependencies(m.needs, "", c); err != nil {
		return nil, err
	}
	for _, target := range slices.Sorted(maps.Keys(m.Target)) {
		if err := e.addDependencies(m.Target[target], target, c); err != nil {
			return nil, err
		}
	}
	return json.Marshal(e)
}

func isNewFeature(part string) bool {
	return strings.HasPrefix(part, "dep:") || strings.Contains(part, "?/")
}

// addDependencies adds the dependencies in `all` to the index entry. target is the platform to which they apply; "" means all
// platforms.
func (e *entry) addDependencies(all needs, target string, c *crate) error {
	for _, group := range []struct {
		kind  string
		table map[string]any
	}{{"normal", all.Normal}, {"build", all.Build}, {"build", all.OldBuild}, {"dev", all.Dev}, {"dev", all.OldDev}} {
		for _, name := range slices.Sorted(maps.Keys(group.table)) {
			n, err := parseDependency(name, group.table[name], c)
			if err != nil {
				return fmt.Errorf("dependency %s in its Cargo.toml: %w", name, err)
			}
			n.Kind = group.kind
			if target != "" {
				n.Target = &target
			}
			e.Needs = append(e.Needs, *n)
		}
	}
	return nil
}

// parseDependency converts one dependency from a crate's Cargo.toml to its form in a registry index.
func parseDependency(name string, value any, c *crate) (*indexDependency, error) {
	n := &indexDependency{Name: name, Features: []string{}, Default: true}
	registry, address := cratesIO, cratesIO.at
	switch value := value.(type) {
	case string:
		n.Wanted = value
	case map[string]any:
		n.Wanted, _ = value["version"].(string)
		n.Optional, _ = value["optional"].(bool)
		for _, key := range []string{"default_features", "default-features"} {
			if wanted, ok := value[key].(bool); ok {
				n.Default = wanted
			}
		}
		features, _ := value["features"].([]any)
		for _, f := range features {
			n.Features = append(n.Features, fmt.Sprint(f))
		}
		own := name
		if other, ok := value["package"].(string); ok && other != name {
			n.Package, own = &other, other
		}
		if index, ok := value["registry-index"].(string); ok {
			var err error
			if registry, err = registryAt(index); err != nil {
				return nil, err
			}
			address = index
			// Whoever published the crate may know the registry by another URL.
			if locked := c.lockedDependency(own); locked != nil && locked.from.kind != git {
				registry, address = locked.from, locked.address()
			}
		}
	default:
		return nil, fmt.Errorf("the version is missing")
	}
	if n.Wanted == "" {
		n.Wanted = "*"
	}
	if registry != c.from {
		n.Registry = &address
	}
	return n, nil
}

// indexFiles groups the crates' index lines into index files, and returns each file's content by path.
func indexFiles(lines map[*crate][]byte) map[string][]byte {
	out := map[string][]byte{}
	crates := slices.SortedFunc(maps.Keys(lines), func(a, b *crate) int { return strings.Compare(a.stem(), b.stem()) })
	for _, c := range crates {
		path := indexPath(c.name)
		out[path] = append(bytes.Clone(out[path]), append(lines[c], '\n')...)
	}
	return out
}
