package cargo

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"gavel/internal/deps/fetch"
)

// Read returns the crates that lock files name, and the settings by which cargo finds them in a build without a
// network. The argument `dir` is the project's directory, and `locks` are the paths of lock files in it. The argument
// `at` is the absolute path at which the build will see the crates.
func Read(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error) {
	root, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if real, err := filepath.EvalSymlinks(root); err == nil { // which is how cargo sees it
		root = real
	}
	home, err := homeDir()
	if err != nil {
		return nil, fmt.Errorf("finding cargo's own directory: %w", err)
	}
	r := &reader{web: web, root: root, home: home, build: newBuild(path.Base(at))}
	if r.caches, err = filepath.Glob(filepath.Join(home, "registry", "cache", "*")); err != nil {
		r.caches = nil // the path has characters that mean something to Glob
	}
	for _, name := range locks {
		if err := r.addLockFile(ctx, name); err != nil {
			return nil, err
		}
	}
	return r.wanted(at)
}

// reader collects the files, commits and settings that the lock files of one project need.
type reader struct {
	web        *fetch.Client
	root, home string
	caches     []string // directories with crates that cargo has downloaded
	build      *build
	files      []*fetch.File
	commits    []*fetch.Commit
	notes      []string
}

func (r *reader) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.notes, text) {
		r.notes = append(r.notes, text)
	}
}

// addLockFile adds the crates that one lock file lists.
func (r *reader) addLockFile(ctx context.Context, name string) error {
	place := filepath.Join(r.root, filepath.FromSlash(name))
	crates, err := readLock(place, name)
	if err != nil {
		return err
	}
	s := &supply{reader: r}
	if s.user, err = userSettings(filepath.Dir(place), r.root, r.home, r.web != nil && r.web.Release != nil); err != nil {
		return err
	}
	if s.project, err = projectSettings(filepath.Dir(place), r.root); err != nil {
		return err
	}
	var order []source
	groups := map[source][]*crate{}
	for _, c := range crates {
		if groups[c.from] == nil {
			order = append(order, c.from)
		}
		groups[c.from] = append(groups[c.from], c)
	}
	for _, from := range order {
		if err := s.add(ctx, groups[from]); err != nil {
			return groups[from][0].wrapError(err)
		}
	}
	return nil
}

// wanted returns the collected files, commits and settings as a fetch.Wanted.
func (r *reader) wanted(at string) (*fetch.Wanted, error) {
	if len(r.files)+len(r.commits)+len(r.build.env) == 0 {
		return &fetch.Wanted{Notes: r.notes}, nil
	}
	settings, err := r.build.encodeSettings()
	if err != nil {
		return nil, err
	}
	r.build.env["CARGO_HOME"] = at
	return &fetch.Wanted{
		Files:   r.files,
		Commits: r.commits,
		Written: map[string][]byte{"config.toml": settings},
		Index:   r.build.makeIndexes,
		Env:     r.build.env,
		Notes:   r.notes,
	}, nil
}
