package npm

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// entry is one package of a lock file, at one path in node_modules.
type entry struct {
	where     string // such as node_modules/a/node_modules/b
	name      string // on the registry; an alias has another one in its place
	version   string // empty if only the file itself has it
	resolved  string // where npm got it from; empty if that follows from the registry
	integrity string
	link      bool // it is a directory of the project
	bundled   bool // it is only in the tarball of another package
	optional  bool
	about     object // what the lock file says about the package, in the words of package.json
}

// object is a JSON object from a lock file. Its values are decoded one by one, because old versions of npm wrote some
// with other types, such as false for a missing URL.
type object map[string]json.RawMessage

func (o object) text(key string) string {
	var s string
	if json.Unmarshal(o[key], &s) != nil {
		return ""
	}
	return s
}

func (o object) is(key string) bool { return string(o[key]) == "true" }

// words returns the value of key as a list of strings. Like npm, it also accepts a single string.
func (o object) words(key string) []string {
	var list []string
	if json.Unmarshal(o[key], &list) != nil {
		if one := o.text(key); one != "" {
			return []string{one}
		}
	}
	return list
}

// lock is a parsed npm lock file.
type lock struct {
	entries []entry // sorted by place
	old     bool    // version 1, which has not all that npm needs to know
}

var conflict = lazyregexp.New(`(?m)^(<<<<<<<|>>>>>>>) `)

// parseLock reads a lock file of any version.
func parseLock(raw []byte) (*lock, error) {
	text, err := userinput.Text(raw)
	if err != nil {
		return nil, err
	}
	if conflict.Match(text) {
		return nil, errors.New(`the file has merge conflict markers: resolve the conflict first`)
	}
	var whole struct {
		LockfileVersion json.RawMessage `json:"lockfileVersion"`
		Packages        json.RawMessage `json:"packages"`
		Dependencies    json.RawMessage `json:"dependencies"`
	}
	if _, err := userinput.JSON(text, &whole, userinput.Options{ExactCase: true, MoreKeys: true}); err != nil {
		return nil, err
	}
	if !json.Valid(bytes.TrimPrefix(raw, []byte("\ufeff"))) { // as npm reads it
		return nil, errors.New("npm cannot read the file's encoding, which may be UTF-16: save it as UTF-8")
	}
	l := &lock{}
	switch {
	case !present(whole.LockfileVersion):
		return nil, errors.New(`the file has no lockfileVersion, so it was not written by npm 5 or later`)
	case present(whole.Packages):
		err = l.readPackages(whole.Packages)
	case present(whole.Dependencies):
		l.old = true
		err = l.readDependencies(whole.Dependencies, "", 0)
	}
	slices.SortFunc(l.entries, func(a, b entry) int { return strings.Compare(a.where, b.where) })
	return l, err
}

func present(value json.RawMessage) bool { return len(value) > 0 && string(value) != "null" }

// readPackages parses the "packages" object, which lock files have since version 2.
func (l *lock) readPackages(raw json.RawMessage) error {
	var packages map[string]object
	if err := json.Unmarshal(raw, &packages); err != nil {
		return fmt.Errorf("its packages are not in npm's format: %w", err)
	}
	for where, o := range packages {
		if where == "" {
			continue // the project itself
		}
		e := entry{
			where: where, name: o.text("name"), version: o.text("version"),
			resolved: o.text("resolved"), integrity: o.text("integrity"),
			link: o.is("link"), bundled: o.is("inBundle"), optional: o.is("optional"), about: o,
		}
		if e.name == "" {
			e.name = folderName(where)
		}
		// A directory of the project, to which a link elsewhere leads, has no source.
		e.link = e.link || e.resolved == "" && !strings.Contains("/"+where, "/node_modules/")
		l.add(e)
	}
	return nil
}

// add appends an entry to the parsed lock file. It clears e.bundled if the entry has its own URL or hash. The reason is
// that lock files also mark the project's own bundleDependencies as bundled, although npm downloads those like any
// other package.
func (l *lock) add(e entry) {
	e.bundled = e.bundled && e.resolved == "" && e.integrity == ""
	l.entries = append(l.entries, e)
}

// folderName returns the package name that a path in node_modules implies.
func folderName(where string) string {
	if _, name, ok := cutLast(where, "node_modules/"); ok {
		return name
	}
	return path.Base(where)
}

func cutLast(s, sep string) (before, after string, found bool) {
	if i := strings.LastIndex(s, sep); i >= 0 {
		return s[:i], s[i+len(sep):], true
	}
	return s, "", false
}

// These patterns match the values that lock files of version 1 may have in place of a version number.
var (
	alias   = lazyregexp.New(`^npm:(.+)@([^@]+)$`)
	source  = lazyregexp.New(`^[a-z+]+:`) // a URL, or a repository such as github:user/name
	tarball = lazyregexp.New(`(?i)\.(tgz|tar\.gz|tar)$`)
)

// readDependencies parses the nested "dependencies" object of a lock file of version 1.
func (l *lock) readDependencies(raw json.RawMessage, below string, depth int) error {
	var dependencies map[string]object
	if err := json.Unmarshal(raw, &dependencies); err != nil {
		return fmt.Errorf("its dependencies are not in npm's format: %w", err)
	}
	if depth > maxDepth {
		return fmt.Errorf("the file nests packages more than %d deep", maxDepth)
	}
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		o := dependencies[name]
		e := entry{
			where: below + "node_modules/" + name, name: name, version: o.text("version"),
			resolved: o.text("resolved"), integrity: o.text("integrity"),
			bundled: o.is("bundled"), optional: o.is("optional"), about: o,
		}
		if other := alias.FindStringSubmatch(e.version); other != nil {
			e.name, e.version = other[1], other[2]
		} else if source.MatchString(e.version) {
			e.resolved, e.version = e.version, ""
			e.link = strings.HasPrefix(e.resolved, "file:") && !tarball.MatchString(e.resolved)
		}
		l.add(e)
		if present(o["dependencies"]) {
			if err := l.readDependencies(o["dependencies"], e.where+"/", depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}
