// Package recipe computes a release's actions from a clone's git objects, a tag, and the jobs in that commit's gavel.toml. The actions
// do not depend on the work tree, git's settings or a farm, so the builder and all verifiers get the same digests. A published version
// of the recipe must always compute the same actions. Test vectors check that, and also catch changes in imported packages.
package recipe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/atomicdir"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/deps"
	"gavel/internal/deps/fetch"
	"gavel/internal/ociimage"
	"gavel/internal/project/jobfile"
	"gavel/verify/gitsource"
)

// Version is the newest version of the recipe. Every action and every proof records the version that it uses.
const Version = jobfile.NewestRecipe

// ErrNoRelease says that a commit has no gavel.toml with a [release] table.
var ErrNoRelease = errors.New("has no " + jobfile.Name + " with a table [release]")

// Commit is a tagged commit with the release settings from its gavel.toml. It is not safe for concurrent use.
type Commit struct {
	Tag, ID string
	File    string // the path of its gavel.toml
	Named   bool   // true if the caller passed File to OpenFile; false if a search found it
	*jobfile.Release
	// Version is the recipe version that Prepare uses. It is the version that the commit names, or else the newest. Call
	// Commit.Use to change it.
	Version uint8
	// All lists the released jobs and their dependencies. Each job comes after its dependencies.
	All []*jobfile.Job
	// Packages and Observer configure the download of the jobs' packages. Set them before the first Prepare.
	Packages fetch.Release
	Observer deps.Observer

	defined  []*jobfile.Job // all jobs of the commit's gavel.toml, also those that the release does not need
	clone    string         // the clone's path: the top of its work tree, or the directory of a bare clone
	top      string         // the project's directory in the commit, or "."
	seconds  string         // the commit time, in Unix seconds
	temp     string
	trees    map[string]*directory   // the cache of c.filesOf, by directory; c.Use resets it
	prepared map[*jobfile.Job]*Job   // the cache of c.Prepare; c.Use resets it
	inputs   string                  // the directory with copies of packages and Git LFS files, or empty
	unpack   map[string]func() error // by subdirectory of c.inputs: a function that extracts that subdirectory from InputsArchive
}

// Open reads the commit of a tag. An empty tag means the tag at HEAD. dir is a directory of the clone. Open looks in the
// commit for a gavel.toml in that directory, and then in its parents. If Open succeeds, the caller must close the commit.
func Open(ctx context.Context, dir, tag string) (*Commit, error) { return OpenFile(ctx, dir, tag, "") }

// OpenFile is like Open, but a non-empty `file` gives the gavel.toml's path in the commit. dir may then be anywhere in the clone.
func OpenFile(ctx context.Context, dir, tag, file string) (*Commit, error) {
	c, raw, err := open(ctx, dir, tag, file)
	if err != nil {
		return nil, err
	}
	if raw != nil {
		err = c.readJobs(raw)
	}
	if err == nil && c.Release == nil {
		err = fmt.Errorf("commit %.12s of tag %s %w", c.ID, c.Tag, ErrNoRelease)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// open reads the commit of a tag, and returns its gavel.toml, or nil. The commit has no jobs yet.
func open(ctx context.Context, dir, tag, file string) (_ *Commit, jobs []byte, _ error) {
	t, err := gitcheckout.FindTag(ctx, dir, tag)
	if err != nil {
		return nil, nil, err
	}
	return openAt(ctx, t, file)
}

func openAt(ctx context.Context, t *gitcheckout.Tag, file string) (_ *Commit, jobs []byte, _ error) {
	r, err := gitsource.OpenRepository(ctx, t.Top, t.Commit)
	if err != nil {
		return nil, nil, err
	}
	defer r.Close()
	c := &Commit{Tag: t.Name, ID: t.Commit, File: file, Named: file != "", clone: t.Top, top: path.Clean(t.Prefix), unpack: map[string]func() error{}}
	committer := strings.Fields(gitcheckout.Committer(string(r.Commit)))
	if len(committer) < 3 {
		return nil, nil, fmt.Errorf("commit %.12s has no valid commit time in its committer line", c.ID)
	}
	c.seconds = committer[len(committer)-2]
	if jobs, err = c.readFile(r); err != nil {
		return nil, nil, err
	}
	if c.temp, err = atomicdir.Scratch("gavel-release"); err != nil {
		return nil, nil, err
	}
	return c, jobs, nil
}

// Use chooses the version of the recipe, such as the one that a proof claims. It returns an error if this gavel does not
// know that version, or if the commit demands another.
func (c *Commit) Use(version uint8) error {
	switch {
	case c.Recipe != 0 && version != c.Recipe:
		return fmt.Errorf("the commit's %s accepts only recipe version %d", c.File, c.Recipe)
	case version < 1 || version > Version:
		return fmt.Errorf("this gavel does not know recipe version %d (the newest that it knows is %d): upgrade gavel", version, Version)
	case version != c.Version:
		c.Version, c.trees, c.prepared = version, map[string]*directory{}, map[*jobfile.Job]*Job{}
	}
	return nil
}

// Close removes the temporary copies of the commit's files.
func (c *Commit) Close() { _ = os.RemoveAll(c.temp) } // if removal fails, the system cleans up its temporary directory later

// Locate prefixes err with the path of the gavel.toml and the tag.
func (c *Commit) Locate(err error) error { return fmt.Errorf("%s of %s: %w", c.File, c.Tag, err) }

// readFile returns the commit's gavel.toml, or nil.
func (c *Commit) readFile(r *gitsource.Repository) ([]byte, error) {
	named, dir := c.File, c.top
	if c.Named {
		dir = path.Dir(named)
	}
	if !fs.ValidPath(dir) && c.Named {
		return nil, nil
	}
	id, err := c.findFile(r, dir)
	if err != nil || id == "" || c.Named && c.File != named {
		return nil, err
	}
	var raw strings.Builder
	if _, err := r.Blob(id, 2*jobfile.MaxBytes+2, &raw); err != nil { // the file may be in UTF-16, which doubles its size and adds a 2-byte BOM
		return nil, c.Locate(err)
	}
	return []byte(raw.String()), nil
}

// readJobs parses the content of a gavel.toml, and sets the commit's release and jobs from its table [release]. Without
// that table it leaves c.Release nil.
func (c *Commit) readJobs(raw []byte) error {
	jobs, release, err := jobfile.ReadRelease(raw, ociimage.Source)
	c.defined = jobs
	if err == nil && release != nil {
		err = c.setRelease(release)
	}
	if err != nil {
		return c.Locate(err)
	}
	return nil
}

// setRelease sets the commit's release settings, lists its jobs in dependency order, and selects the recipe version.
func (c *Commit) setRelease(release *jobfile.Release) error {
	c.Release, c.All = release, nil
	var add func(jobs []*jobfile.Job)
	add = func(jobs []*jobfile.Job) {
		for _, j := range jobs {
			if !slices.Contains(c.All, j) {
				add(j.Needs)
				c.All = append(c.All, j)
			}
		}
	}
	add(c.Jobs)
	return c.Use(cmp.Or(c.Recipe, Version))
}

// Omitted returns the names of the jobs in the commit's gavel.toml that the release neither publishes nor needs.
func (c *Commit) Omitted() (names []string) {
	for _, j := range c.defined {
		if !slices.Contains(c.All, j) {
			names = append(names, j.Name)
		}
	}
	return names
}

// findFile searches dir and its parents for a gavel.toml. It sets c.File and c.top, and returns the file's blob id, or "".
func (c *Commit) findFile(r *gitsource.Repository, dir string) (string, error) {
	for ; ; dir = path.Dir(dir) {
		for _, name := range []string{jobfile.Name, jobfile.Aside} {
			c.File = path.Join(dir, name)
			e, rest, err := descend(r, c.File)
			if err != nil {
				return "", err
			}
			if rest == "" && regular(e) {
				if c.top = path.Dir(c.File); path.Base(c.top) == path.Dir(jobfile.Aside) {
					c.top = path.Dir(c.top)
				}
				return e.ID, nil
			}
		}
		if dir == "." {
			return "", nil
		}
	}
}

// descend looks up the clean path p in a commit, as far as the path exists. It returns the last entry that it found, and the
// part of p below that entry. `rest` is empty if all of p was found.
func descend(r *gitsource.Repository, p string) (e gitsource.Entry, rest string, _ error) {
	e = gitsource.Entry{ID: r.Tree, Mode: modeDirectory}
	for p != "" && p != "." && e.Mode == modeDirectory {
		_, list, err := r.Directory(e.ID)
		name, after, _ := strings.Cut(p, "/")
		at := slices.IndexFunc(list, func(e gitsource.Entry) bool { return e.Name == name })
		if err != nil || at < 0 {
			return e, p, err
		}
		e, p = list[at], after
	}
	if p == "." {
		p = ""
	}
	return e, p, nil
}
