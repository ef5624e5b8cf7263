package python

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/userinput"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
)

// lock is a parsed lock file. For a requirements file, it includes the files to which that file refers.
type lock struct {
	name  string // by its path in the project
	scope *scope // after all options
	// packages lists the requirements that are needed on Linux. Each has a version and hashes, or a URL.
	packages []*requirement
	notes    []string
	expanded string // a line that has taken the value of a variable, as it is written

	text    []byte // of the lock file of a project
	recoded bool   // see locktext.Read
}

// reader reads one requirements file and those that it includes.
type reader struct {
	dir      string  // of the project
	set      pythons // the versions of Python that the user names
	on       machine
	scope    *scope
	found    []*requirement
	notes    []string
	expanded string
	included int
	markers  map[string]pythons // those that were read, with the versions for which they hold
}

func newReader(dir string, s settings, set pythons, on machine) *reader {
	return &reader{dir: dir, set: set, on: on, scope: s.scope(), markers: map[string]pythons{}}
}

// readLock reads a requirements file. `set` holds the versions of Python that the user's settings name.
func readLock(dir, name string, s settings, set pythons, on machine) (*lock, error) {
	r := newReader(dir, s, set, on)
	if err := r.readFile(name, every, false); err != nil {
		return nil, err
	}
	packages, err := r.pinnedPackages()
	if err != nil {
		return nil, err
	}
	return &lock{name: name, scope: r.scope, packages: packages, notes: r.notes, expanded: r.expanded}, nil
}

// readFile reads one requirements file. Its packages are chosen for the Python versions that the user has named. If the
// user has named none, the versions in the file's header apply. If the header names none either, the argument `outer`
// applies: the versions of the file that includes this one.
func (r *reader) readFile(name string, outer pythons, constraint bool) error {
	if r.included++; r.included > maxIncluded {
		return fmt.Errorf("%s includes more than %d files: does one include itself?", name, maxIncluded)
	}
	raw, err := readLimited(filepath.Join(r.dir, name), maxRequirementsBytes)
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	return r.content(name, raw, outer, constraint)
}

func (r *reader) content(name string, raw []byte, outer pythons, constraint bool) error {
	text, err := userinput.Text(raw)
	if err == nil {
		err = locktext.CheckItems(text, locktext.MaxItems)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	made := r.set
	if made == every {
		if made = madeFor(string(text)); made == every {
			made = outer
		}
	}
	for _, l := range splitLines(string(text)) {
		if l.text != l.plain {
			r.expanded = l.plain
		}
		if err := r.line(name, l, made, constraint); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) line(name string, l line, made pythons, constraint bool) error {
	fail := func(err error) error { return fmt.Errorf("%s line %d %w", name, l.number, err) }
	asked, o, err := parseLine(l.text)
	if err != nil {
		return fail(fmt.Errorf("cannot be read: %w", err))
	}
	for _, option := range o.unknown {
		r.note("%s line %d has the option %s, which gavel does not know and ignores", name, l.number, option)
	}
	if asked == "" && len(o.editables) > 0 {
		asked = o.editables[0]
		r.note("%s line %d has the editable package %s, which pip refuses in a file with hashes: leave it out (uv export --frozen has --no-emit-project)", name, l.number, fetch.Shown(asked))
	}
	if asked == "" {
		return r.applyOptions(name, &o, made, fail)
	}
	plain, _, _ := strings.Cut(l.plain, " -")
	q, err := parseRequirement(asked, plain)
	if err != nil {
		return fail(err)
	}
	if err := q.addHashes(o.hashes); err != nil {
		return fail(err)
	}
	// pip starts from where the command runs, which may be the file's own directory.
	if beside := path.Join(path.Dir(name), q.path); q.path != "" && !filepath.IsLocal(q.path) && (path.IsAbs(q.path) || !filepath.IsLocal(beside)) {
		return fail(fmt.Errorf("names %s, which is outside of the project and is not uploaded", q.path))
	}
	q.lock, q.line, q.constraint = name, l.number, constraint
	q.made = made
	if q.needed, err = r.pythonsWhere(q.condition, made); err != nil {
		return fail(fmt.Errorf("names %s with a marker that cannot be read: %w", q.label(), err))
	}
	r.found = append(r.found, q)
	return nil
}

// pythonsWhere returns those Python versions in `among` for which an environment marker may be true. It caches the results,
// because tools write the same markers after most packages.
func (r *reader) pythonsWhere(condition string, among pythons) (pythons, error) {
	if condition == "" {
		return among, nil
	}
	holds, known := r.markers[condition]
	if !known {
		m, err := parseMarker(condition, r.on)
		if err != nil {
			return 0, err
		}
		holds = every.where(func(minor int) bool { return m(minor) != no })
		r.markers[condition] = holds
	}
	return holds & among, nil
}

// applyOptions handles a line that has only options and names no package.
func (r *reader) applyOptions(name string, o *options, made pythons, fail func(error) error) error {
	r.scope.apply(o, func(at string) string {
		beside := filepath.Join(r.dir, path.Dir(name), at)
		if _, err := os.Stat(beside); err == nil && !filepath.IsAbs(at) {
			return beside
		}
		return at
	})
	for i, list := range [][]string{o.requirements, o.constraints} {
		if len(list) == 0 {
			continue
		}
		target := list[0]
		if address.MatchString(target) {
			return fail(fmt.Errorf("includes %s, which a build cannot read without a network: put the file into the project", fetch.Shown(target)))
		}
		at := path.Join(path.Dir(name), target)
		if path.IsAbs(target) || !filepath.IsLocal(at) {
			return fail(fmt.Errorf("includes %s, which is outside of the project and is not uploaded", target))
		}
		if _, err := os.Stat(filepath.Join(r.dir, at)); errors.Is(err, fs.ErrNotExist) {
			return fail(fmt.Errorf("includes %s, but the project has no such file", at))
		}
		if err := r.readFile(at, made, i == 1); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// pinnedPackages returns the packages to look for. It returns an error if a package has no exact version or no hash, and no
// constraint supplies them.
func (r *reader) pinnedPackages() (out []*requirement, err error) {
	var bare []*requirement
	var spare, borrowed []*requirement // constraints, and packages that take their hash from one
	for _, q := range r.found {
		if q.constraint {
			spare = append(spare, q)
		}
	}
	for _, q := range r.found {
		if q.constraint || q.path != "" || q.needed == 0 {
			continue
		}
		if len(q.sums) == 0 && q.fillFromConstraint(spare) {
			borrowed = append(borrowed, q)
		}
		if len(q.sums) == 0 || q.version == "" && q.url == "" {
			bare = append(bare, q)
		}
		out = append(out, q)
	}
	if len(bare) > 0 {
		return nil, unpinnedError(bare)
	}
	if len(borrowed) > 0 { // then others that these need may have theirs there too
		r.note("%s has the hash of %s in %s, where only pip 26.1 and later looks for it", borrowed[0].place(), borrowed[0].name, borrowed[0].from)
		for _, q := range spare {
			if len(q.sums) > 0 && q.version != "" && q.needed != 0 {
				out = append(out, q)
			}
		}
	}
	return out, nil
}

// fillFromConstraint copies the version and the hashes from a matching constraint, and reports whether it found one.
func (q *requirement) fillFromConstraint(constraints []*requirement) bool {
	for _, c := range constraints {
		if c.name == q.name && len(c.sums) > 0 && c.version != "" && c.needed&q.needed != 0 && (q.version == "" || sameVersion(q.version, c.version)) {
			q.version, q.sums, q.from = c.version, c.sums, c.lock
			return true
		}
	}
	return false
}

// unpinnedError returns an error that says whether the first of the packages lacks an exact version, a hash or both.
func unpinnedError(bare []*requirement) error {
	q := bare[0]
	lacks := "a hash"
	if q.version == "" && q.url == "" {
		lacks = "an exact version"
		if len(q.sums) == 0 {
			lacks += " and a hash"
		}
	}
	others := ""
	if names := slices.CompactFunc(slices.Clone(bare), func(a, b *requirement) bool { return a.name == b.name }); len(names) > 1 {
		others = fmt.Sprintf(" (and %d more with missing versions or hashes)", len(names)-1)
	}
	return fmt.Errorf("%s names %s without %s%s, but gavel downloads only files with a known hash: write a new file with pip-compile --generate-hashes --allow-unsafe --output-file NEW %s, and use the new file in --lock and in the command", q.place(), q.label(), lacks, others, q.lock)
}
