package python

import (
	"context"
	"fmt"
	"path"
	"slices"

	"gavel/cas"
	"gavel/internal/deps/fetch"
	"gavel/internal/display/words"
)

// Read returns the Python packages that the lock files list, and the settings with which pip, uv and Poetry find them
// without a network. The argument `dir` is the project's directory, and `locks` are the paths of lock files in it. The
// argument `at` is the absolute path at which the build will see the packages.
func Read(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error) {
	own, err := readSettings()
	if err != nil {
		return nil, err
	}
	set, howToName := every, "PIP_PYTHON_VERSION=%s gavel submit …"
	if web.ByContent() { // these settings choose among a package's files
		for _, name := range []string{"python-version", "no-binary", "only-binary"} {
			delete(own, name)
		}
		set, _ = parseRelease(web.Release.Python) // other forms leave all versions
		howToName = "PYTHON_VERSION=%s in the job's env"
	}
	if version := own["python-version"]; version != "" {
		if set, err = parseRelease(version); err != nil {
			return nil, fmt.Errorf("your pip settings have an invalid python-version: %w", err)
		}
	}
	f := newFinder(web, own)
	out := newLayout(at)
	var notes []string
	var chosen []*choice
	for _, name := range locks {
		l, err := f.readAny(dir, name, own, set)
		if err == nil {
			err = web.MayExpand(name, l.expanded)
		}
		if err != nil {
			return nil, err
		}
		part, err := f.chooseAll(ctx, l)
		if err != nil {
			return nil, err
		}
		for _, c := range part {
			if err := out.add(ctx, c, f.access); err != nil {
				return nil, err
			}
		}
		if l.recoded {
			out.written[fetch.InProject(name)] = l.text
		}
		switch path.Base(name) {
		case uvLock:
			notes = append(notes, out.rewriteUVLock(dir, l, part, f.on)...)
		case poetryLock:
			out.addPoetryPlugin()
		}
		notes = append(append(notes, l.notes...), notesAbout(l, part, set == every, howToName)...)
		chosen = append(chosen, part...)
	}
	wanted := out.wanted()
	isolated, note, err := f.decideIsolation(ctx, dir, locks, wanted.Files, chosen)
	if err != nil {
		return nil, err
	}
	if !isolated || len(wanted.Commits) > 0 {
		// The variable has the opposite meaning of its name: 0 turns isolation off.
		wanted.Env["PIP_NO_BUILD_ISOLATION"] = "0"
	}
	if note != "" {
		notes = append(notes, note)
	}
	wanted.Notes = notes
	return wanted, nil
}

// chooseAll finds the files for all packages of a lock file.
func (f *finder) chooseAll(ctx context.Context, l *lock) ([]*choice, error) {
	f.access.addScope(l.scope)
	for _, q := range l.packages {
		if q.scope != nil {
			f.access.addScope(q.scope)
		}
	}
	found := make([]*choice, len(l.packages))
	numbers := make([]int, len(found))
	for i := range numbers {
		numbers[i] = i
	}
	err := cas.Parallel(ctx, lookupsAtOnce, numbers, func(ctx context.Context, i int) (err error) {
		q := l.packages[i]
		if q.url != "" || q.commit != nil {
			found[i] = &choice{requirement: q}
			return nil
		}
		if found[i], err = f.choose(ctx, q, l.scope); err != nil && q.constraint && ctx.Err() == nil {
			found[i], err = &choice{requirement: q}, nil // it may not be needed, and pip says so if it is
		}
		return err // each index belongs to one call
	})
	return found, err
}

// notesAbout returns notes for the user about the files that were chosen for a lock file. guessed says that the user has not
// named a version of Python. howToName is a format string that shows how to name one.
func notesAbout(l *lock, found []*choice, guessed bool, howToName string) (notes []string) {
	example := fmt.Sprintf(howToName, "3.11")
	all, files := every, 0 // the versions for which every package has a file
	var several, taken []string
	made := every
	for _, c := range found {
		has, common := pythons(0), every
		for _, o := range c.files {
			has |= o.can
			common &= o.can
			if o.yanked != nil {
				taken = append(taken, c.label())
			}
		}
		if len(c.files) > 0 {
			all &= has | ^c.needed
		}
		if len(c.files) > 1 && common == 0 {
			several = append(several, c.label())
			files += len(c.files)
		}
		if c.narrowed && !isProjectLock(l.name) { // these say for which versions they are
			made = c.made
		}
	}
	if minor, one := made.single(); one && guessed {
		notes = append(notes, fmt.Sprintf("%s was made with Python 3.%d, so that files for other versions are left out: if the build's image has another one, name it, as in %s", l.name, minor, fmt.Sprintf(howToName, fmt.Sprint("3.", minor+1))))
	}
	switch {
	case len(several) > 0 && all == 0:
		notes = append(notes, fmt.Sprintf("%s names packages that have no version of Python in common, such as %s", l.name, words.Paths(several)))
	case len(several) > 0 && isProjectLock(l.name):
		notes = append(notes, fmt.Sprintf("%s is for several versions of Python, so the build gets %s for %s. %s takes those for one version, or a source archive if there are none", l.name, words.Count(files, "file"), words.Paths(several), example))
	case len(several) > 0:
		notes = append(notes, fmt.Sprintf("%s does not say for which Python it is, so that it gets %s for %s, which work with Python %s. %s takes those for one version, or a source archive if there are none", l.name, words.Count(files, "file"), words.Paths(several), all, example))
	}
	if len(taken) > 0 {
		notes = append(notes, fmt.Sprintf("%s names %s, which the authors have taken back (yanked): a newer version is better", l.name, words.Paths(slices.Compact(taken))))
	}
	return notes
}
