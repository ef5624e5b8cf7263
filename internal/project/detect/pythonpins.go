package detect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"deps.dev/util/pypi"

	"gavel/internal/deps/python"
)

// This file decides where the jobs of a Python project get their packages: from the machine, or from files with hashes.

// needs describes the packages that the build or the tests need.
type needs struct {
	wanted []string          // requirements of PEP 508
	locks  []string          // the files with hashes that the job installs
	locked map[string]string // the versions in these files, by name
	whole  bool              // locks is only the target, so the job needs nothing of the machine
	target string            // the file into which gavel init --pin writes all of wanted
}

// needsOf returns the needs for a list of requirements. `own` are files with hashes that the project may have written itself.
// The target is STEM.txt, unless that is a file of the project's own.
func (t *tree) needsOf(wanted []string, stem string, own []string) needs {
	n := needs{wanted: wanted, locks: own, locked: map[string]string{}, target: stem + ".txt"}
	if t.exists(stem+"-hashes.txt") || t.exists(n.target) && !t.isGenerated(n.target) {
		n.target = stem + "-hashes.txt"
	}
	if t.isGenerated(n.target) {
		n.useTarget()
	}
	pins := t.readRequirements(nil)
	for _, file := range n.locks {
		pins.addText(file, t.text(file))
	}
	for _, text := range pins.list {
		need, _ := pypi.ParseDependency(text) // the list has only valid ones
		n.locked[need.Name] = strings.TrimLeft(need.Constraint, "= ")
	}
	return n
}

func (n *needs) useTarget() {
	n.locks = []string{n.target}
	n.whole = true
}

// isGenerated reports whether gavel init --pin has written a file.
func (t *tree) isGenerated(file string) bool { return strings.HasPrefix(t.text(file), python.PinnedBy) }

// pinned returns the first of the files that pins all of its packages by their hashes, in a list.
func (t *tree) pinned(files ...string) []string {
	for _, file := range files {
		if some, bare := t.requirements(file); some && !bare {
			return []string{file}
		}
	}
	return nil
}

// unmet returns the requirements that neither the lock files nor the environment satisfy.
func (n *needs) unmet(e python.Environment) (lacking []pypi.Dependency) {
	all := map[string]string{}
	if !n.whole { // otherwise the job's virtual environment hides these
		maps.Copy(all, e.Versions)
	}
	maps.Copy(all, n.locked) // a job finds these first
	for _, text := range n.wanted {
		need, _ := pypi.ParseDependency(text) // the list has only valid ones
		has := all
		if need.Extras != "" { // the machine may have the package without what its extras need
			has = n.locked
		}
		meets := func(name string) bool { return has[name] != "" && python.Meets(name, has[name], need) }
		if e.Applies(need) && !meets(need.Name) && !meets("setuptools") {
			lacking = append(lacking, need)
		}
	}
	return lacking
}

// describeRequirements returns one text for each package, with all of its versions.
func describeRequirements(all []pypi.Dependency) (texts []string) {
	versions := map[string]map[string]bool{}
	for _, need := range all {
		if versions[need.Name] == nil {
			versions[need.Name] = map[string]bool{}
		}
		if need.Constraint != "" {
			versions[need.Name][strings.ReplaceAll(need.Constraint, " ", "")] = true
		}
	}
	for _, name := range sortedKeys(versions) {
		texts = append(texts, name+strings.Join(sortedKeys(versions[name]), ","))
	}
	return texts
}

// Unpinned returns the Python requirements of the build that no file pins.
func (p *Project) Unpinned() []string {
	if p.python == nil {
		return nil
	}
	return describeRequirements(p.python.build.unmet(python.Environment{}))
}

// MachinePython returns the Python that builds get on this machine without an image.
func (p *Project) MachinePython(ctx context.Context) python.Environment {
	if p.python == nil {
		return python.Environment{}
	}
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	return python.Installed(ctx, findProgram("python3"))
}

// Provide returns the Python requirements of the build, and of the tests if they count, that jobs would lack in an
// environment. If there are any, it changes the jobs so that they install the files of FindPins.
func (p *Project) Provide(e python.Environment, tests bool) []string {
	if p.python == nil {
		return nil
	}
	sets := []*needs{&p.python.build}
	if tests {
		sets = append(sets, &p.python.tests)
	}
	var lacking []pypi.Dependency
	for _, n := range sets {
		lacking = append(lacking, n.unmet(e)...)
	}
	if len(lacking) == 0 {
		return nil
	}
	for _, n := range sets {
		if len(n.unmet(python.Environment{Minor: e.Minor})) > 0 {
			n.useTarget()
		}
	}
	p.python.writeCommands(p)
	return describeRequirements(lacking)
}

// Pins is a file that should pin requirements by their hashes.
type Pins struct {
	File         string // relative to the project
	Requirements []string
	Indexes      []string // that the project names; directories have absolute paths
}

// FindPins returns the files that would give the jobs of the Python project in dir all of their packages. It never returns
// a file that the project has written itself.
func FindPins(dir string) (all []Pins, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("reading the project: %w", err)
	}
	defer root.Close()
	t := &tree{files: root.FS()}
	p := lookPython(t, "")
	if p == nil {
		return nil, cmp.Or(t.err, errors.New("the directory has no Python project: --pin needs pyproject.toml, setup.py or requirements.txt"))
	}
	if _, bare := t.requirements("requirements.txt"); bare && p.python.out == "" && (!t.exists(hashedRequirements) || t.isGenerated(hashedRequirements)) {
		wanted := t.readRequirements(nil)
		wanted.addFile("requirements.txt")
		if len(wanted.foreign) > 0 {
			return nil, fmt.Errorf("requirements.txt names %.200q, which gavel cannot pin, because no index has it", wanted.foreign[0])
		}
		all = append(all, Pins{File: hashedRequirements, Requirements: wanted.list})
	}
	for _, n := range []needs{p.python.build, p.python.tests} {
		switch {
		case len(n.wanted) == 0, len(n.unmet(python.Environment{})) == 0 && !t.isGenerated(n.target):
		case t.exists(n.target) && !t.isGenerated(n.target):
			return nil, fmt.Errorf("%s exists already, and gavel did not write it: rename it", n.target)
		default:
			all = append(all, Pins{File: n.target, Requirements: n.wanted})
		}
	}
	own := t.readRequirements(t.toml("pyproject.toml"))
	workspace, file := workspaceAbove(dir)
	for i := range all {
		for _, text := range all[i].Requirements {
			if name := packageName(text); workspace.hasOtherSource(name) && entriesOf(own.tool("uv").table("sources"), name) == nil {
				return nil, fmt.Errorf("%s takes %s from a path or an address, and a package of that name on an index may be a stranger's. "+
					"Copy its line of [tool.uv.sources] into %s, so that gavel leaves it out", file, name, filepath.Join(dir, "pyproject.toml"))
			}
		}
		all[i].Indexes = slices.Concat(absoluteIndexes(dir, own.toolIndexes()), absoluteIndexes(filepath.Dir(file), workspace.toolIndexes()), absoluteIndexes(dir, t.indexes))
	}
	return all, t.err
}

// absoluteIndexes returns the indexes, with relative paths resolved against dir.
func absoluteIndexes(dir string, indexes []string) (all []string) {
	dir, _ = filepath.Abs(dir) // if this fails, the paths stay relative
	for _, index := range indexes {
		if !filepath.IsAbs(index) && !strings.ContainsAny(index, ":${~") { // neither a URL nor a variable
			index = filepath.Join(dir, index)
		}
		all = append(all, index)
	}
	return all
}

// workspaceAbove returns the settings and the file of the nearest workspace of uv above dir, within its git repository.
// Members inherit its sources and its indexes. The settings are empty if there is no such workspace.
func workspaceAbove(dir string) (_ *requirementList, file string) {
	dir, _ = filepath.Abs(dir) // if this fails, the search ends at once
	t := &tree{files: os.DirFS(dir)}
	for dir != "" && dir != filepath.Dir(dir) && !t.exists(".git") {
		dir = filepath.Dir(dir)
		t = &tree{files: os.DirFS(dir)}
		if r := t.readRequirements(t.toml("pyproject.toml")); r.tool("uv")["workspace"] != nil {
			return r, filepath.Join(dir, "pyproject.toml")
		}
	}
	return t.readRequirements(nil), ""
}

// Interpreter returns the Python whose pip should choose packages: the one that builds get, or else the user's.
func Interpreter() string {
	if findProgram("pip") == "" {
		return "python3"
	}
	return cmp.Or(findProgram("python3"), "python3")
}
