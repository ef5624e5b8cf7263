package python

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
	"gavel/internal/display/words"
)

type uvPackage struct {
	Name         string              `toml:"name"`
	Version      string              `toml:"version"`
	Source       map[string]string   `toml:"source"`
	Forks        []string            `toml:"resolution-markers"` // where this version counts, if the package has several
	Sdist        *lockedFile         `toml:"sdist"`
	Wheels       []lockedFile        `toml:"wheels"`
	Dependencies []uvEdge            `toml:"dependencies"`
	Optional     map[string][]uvEdge `toml:"optional-dependencies"`
	Groups       map[string][]uvEdge `toml:"dev-dependencies"`
}

type uvEdge struct {
	Name   string `toml:"name"`
	Marker string `toml:"marker"`
}

// parseUV parses a uv.lock. `requires` is the range of Python versions that the file supports.
func parseUV(text []byte, on machine) (out []locked, requires string, err error) {
	var all struct {
		Version  int         `toml:"version"`
		Requires string      `toml:"requires-python"`
		Packages []uvPackage `toml:"package"`
		Former   []struct{}  `toml:"distribution"`
	}
	if err := locktext.TOML(text, &all); err != nil {
		return nil, "", err
	}
	if all.Version != 1 {
		return nil, "", errors.New("the file does not begin with version = 1, which is the only version that gavel reads")
	}
	if len(all.Former) > 0 {
		return nil, "", errors.New("the file was written by a uv older than 0.3: run `uv lock` to regenerate it")
	}
	needed, err := uvNeeded(all.Packages, on)
	if err != nil {
		return nil, "", err
	}
	for _, p := range all.Packages {
		l := locked{name: p.Name, version: p.Version, needed: needed[p.Name] & p.applicablePythons(on), files: p.Wheels}
		if p.Sdist != nil {
			l.files = append(l.files, *p.Sdist)
		}
		switch {
		case len(p.Source) == 0:
			err = errors.New("the package has no source")
		case l.needed == 0:
			continue
		case p.isLocal():
			l.path = cmp.Or(p.Source["editable"], p.Source["directory"], p.Source["path"], p.Source["virtual"], p.Source["registry"], ".")
		case p.Source["git"] != "":
			l.commit, err = fetch.ParseCommit(p.Source["git"])
		case p.Source["url"] != "":
			err = errors.New("the package is specified by a URL, but uv cannot install from a URL without a network: put the file into the project, and refer to the file by its path")
		}
		if err != nil {
			return nil, "", fmt.Errorf("%s %s: %w", p.Name, p.Version, err)
		}
		out = append(out, l)
	}
	return out, all.Requires, nil
}

// applicablePythons returns the versions of Python on Linux for which uv may choose this version of the package.
func (p *uvPackage) applicablePythons(on machine) (out pythons) {
	if len(p.Forks) == 0 {
		return every
	}
	for _, marker := range p.Forks {
		out |= mayHold(marker, on)
	}
	return out
}

// isLocal reports whether the package's source is among the project's own files.
func (p *uvPackage) isLocal() bool {
	return p.Source["git"]+p.Source["url"] == "" && !strings.HasPrefix(p.Source["registry"], "http")
}

// uvNeeded returns for each package the versions of Python for which a build on Linux may need it, with
// any extras and groups.
func uvNeeded(packages []uvPackage, on machine) (map[string]pythons, error) {
	edges, named := map[string][]uvEdge{}, map[string]bool{}
	for _, p := range packages {
		lists := slices.AppendSeq(slices.AppendSeq([][]uvEdge{edges[p.Name], p.Dependencies}, maps.Values(p.Optional)), maps.Values(p.Groups))
		edges[p.Name] = slices.Concat(lists...)
	}
	holds := map[string]pythons{}
	for _, name := range slices.Sorted(maps.Keys(edges)) {
		for _, e := range edges[name] {
			if _, there := edges[e.Name]; !there {
				return nil, fmt.Errorf("%s needs %s, but the lock file has no entry for that package: the file was cut off or edited, so restore it from version control", name, e.Name)
			}
			if _, known := holds[e.Marker]; !known {
				holds[e.Marker] = mayHold(e.Marker, on)
			}
			named[e.Name] = true
		}
	}
	needed := map[string]pythons{}
	var queue []string
	for _, p := range packages {
		if p.isLocal() || !named[p.Name] {
			needed[p.Name], queue = every, append(queue, p.Name)
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		for _, e := range edges[queue[0]] {
			if more := needed[queue[0]] & holds[e.Marker] &^ needed[e.Name]; more != 0 {
				needed[e.Name] |= more
				queue = append(queue, e.Name)
			}
		}
	}
	return needed, nil
}

// rewriteUVLock gives the build a uv.lock whose URLs point to the layout's files. This is needed because uv takes each file
// from the URL in the lock file, whatever its settings say.
func (l *layout) rewriteUVLock(dir string, of *lock, chosen []*choice, on machine) (notes []string) {
	var pairs []string
	for _, c := range chosen {
		for _, o := range c.files {
			pairs = append(pairs, o.url, "file://"+path.Join(l.at, o.place))
		}
	}
	if len(pairs) > 0 {
		l.written[fetch.InProject(of.name)] = []byte(strings.NewReplacer(pairs...).Replace(string(of.text)))
	}
	maps.Copy(l.env, map[string]string{"UV_OFFLINE": "1", "UV_FIND_LINKS": l.at, "UV_PYTHON_DOWNLOADS": "never"})
	lacks := slices.DeleteFunc(unmetNeeds(ownNeeds(dir, []string{of.name}), chosen, on), func(name string) bool { return name == "uv-build" }) // uv has it inside
	slices.Sort(lacks)
	if len(lacks) > 0 {
		lacks = slices.Compact(lacks)
		if slices.Contains(lacks, "hatchling") {
			lacks = append(lacks, "editables") // which it asks for later
		}
		notes = append(notes, fmt.Sprintf("%s lacks %s, with which uv installs the project itself: run `uv add --dev %s`, or give uv sync --no-install-project", of.name, words.Paths(lacks), strings.Join(lacks, " ")))
	}
	return notes
}
