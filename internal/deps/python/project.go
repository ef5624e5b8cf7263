package python

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"deps.dev/util/pypi"

	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
)

// These are the names of the lock files of uv and Poetry. A lock file with any other name is read as a requirements
// file.
const (
	uvLock     = "uv.lock"
	poetryLock = "poetry.lock"
)

// locked is a package in a uv.lock or a poetry.lock.
type locked struct {
	name, version string
	needed        pythons       // the versions of Python for which a build on Linux may need it
	files         []lockedFile  // of all platforms
	index         string        // that has the files without a URL; empty: that of the user's settings
	login         string        // names the index, if that has credentials from the user's variables
	commit        *fetch.Commit // instead of files
	path          string        // instead of files: a directory or an archive, from the lock file's directory
}

// lockedFile is one file of a package in a uv.lock or a poetry.lock. Poetry records the file's name, and uv records its
// URL.
type lockedFile struct {
	Name string `toml:"file"`
	URL  string `toml:"url"`
	Hash string `toml:"hash"`
}

// readProject reads a uv.lock or a poetry.lock. `set` holds the versions of Python that the user's settings name.
func (f *finder) readProject(dir, name string, s settings, set pythons) (*lock, error) {
	l := &lock{name: name, scope: s.scope()}
	var err error
	if l.text, l.recoded, err = locktext.Read(filepath.Join(dir, name)); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	parse := parsePoetry
	if path.Base(name) == uvLock {
		parse = parseUV
		if pin, _, err := locktext.Read(filepath.Join(dir, path.Dir(name), ".python-version")); err == nil && set == every {
			set, _ = parseRelease(strings.TrimSpace(string(pin))) // other forms leave all versions
		}
	}
	list, requires, err := parse(l.text, f.on)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if set == every {
		set = cmp.Or(f.allowed(requires), every) // no package may be lost to a form that is read wrongly
	}
	if path.Base(name) == uvLock {
		for _, address := range uvIndexes(f.web, dir, path.Dir(name), list) {
			f.access.rememberLogin(address)
		}
	}
	for _, p := range list {
		if !safeName.MatchString(p.name) {
			return nil, fmt.Errorf("%s has a package with the invalid name %.100q: restore the file from version control", name, p.name)
		}
		l.expanded = cmp.Or(l.expanded, p.login)
		if err := l.add(p, set, f.on); err != nil {
			return nil, fmt.Errorf("%s names %s %s: %w", name, p.name, p.version, err)
		}
	}
	return l, nil
}

// add adds a package, unless no build on Linux can use it.
func (l *lock) add(p locked, set pythons, on machine) error {
	q := &requirement{lock: l.name, name: pypi.CanonPackageName(p.name), version: p.version, made: set, needed: p.needed & set, commit: p.commit}
	if q.needed == 0 {
		return nil
	}
	if p.path != "" {
		if path.IsAbs(p.path) || !filepath.IsLocal(path.Join(path.Dir(l.name), p.path)) {
			l.notes = append(l.notes, fmt.Sprintf("%s: %s is at %s, which is outside the project, so that the build does not see it", l.name, q.label(), p.path))
		}
		return nil
	}
	if p.commit != nil {
		l.packages = append(l.packages, q)
		return nil
	}
	if p.index != "" {
		q.scope = &scope{indexes: []string{p.index}}
	}
	usable := len(p.files) == 0
	var unhashed error
	for _, file := range p.files {
		if file.Name == "" {
			file.Name = fileName(file.URL)
		}
		parsed, ok := parseFile(q.name, file.Name)
		if ok && parsed.tags != nil && parsed.supportedPythons(on)&q.needed == 0 || !isArchive(file.Name) {
			continue
		}
		usable = true
		sum, err := parseHash(file.Hash)
		if err != nil {
			unhashed = err
			continue
		}
		q.sums = append(q.sums, sum)
		if file.URL != "" {
			if !ok { // such as v1.2.zip of a host of repositories
				parsed = packageFile{name: file.Name}
			}
			if !safeName.MatchString(file.Name) {
				return fmt.Errorf("%.100q is not a package file name", file.Name)
			}
			q.offers = append(q.offers, &offer{link: link{name: file.Name, url: file.URL, sums: []fetch.Sum{sum}}, file: parsed, places: []string{file.URL}})
		}
	}
	switch {
	case !usable:
		l.notes = append(l.notes, fmt.Sprintf("%s has no file of %s for Linux on %s, so it is left out", l.name, q.label(), on))
	case len(q.sums) > 0:
		l.packages = append(l.packages, q)
	case unhashed != nil:
		return fmt.Errorf("the package has no usable hash, so gavel cannot check the download: %w", unhashed)
	default:
		return fmt.Errorf("the package has no files with hashes: generate %s again", l.name)
	}
	return nil
}

// mayHold returns the versions of Python for which an environment marker may be true. A marker that mentions extras may
// always be true, because the build's command chooses the extras.
func mayHold(condition string, on machine) pythons {
	m, err := parseMarker(condition, on)
	if err != nil || strings.Contains(condition, "extra") {
		return every
	}
	return every.where(func(minor int) bool { return m(minor) != no })
}

// isProjectLock reports whether name is a uv.lock or a poetry.lock.
func isProjectLock(name string) bool {
	return path.Base(name) == uvLock || path.Base(name) == poetryLock
}

// readAny reads a lock file of any kind.
func (f *finder) readAny(dir, name string, s settings, set pythons) (*lock, error) {
	if isProjectLock(name) {
		return f.readProject(dir, name, s, set)
	}
	return readLock(dir, name, s, set, f.on)
}
