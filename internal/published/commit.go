package published

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/machinefault"
	"gavel/verify/gitsource"
)

// entry is a file or a link of the commit.
type entry struct {
	gitsource.Listed
	in *repository
}

// modeLink is git's mode of a symbolic link.
const modeLink = 0o120000

func (e *entry) isLink() bool { return e.Mode == modeLink }

// repository is the clone, or one of its submodules.
type repository struct {
	*gitsource.Repository
	dir, commit string
	at          string // its path in the outermost commit: empty, or with a slash at its end
	tag         string // the release's name; empty for a submodule
	listing     *gitsource.Listing
}

// commit has the files of a commit, and of the submodules that the clone has. Package gitsource has checked each
// of its objects against the object's id. It implements ecosystem.Files.
type commit struct {
	ctx          context.Context // for the git commands that comparisons need
	files        map[string]*entry
	directories  map[string]bool
	paths        []string
	lacking      map[string]bool // the submodules that the clone lacks
	links        map[string]bool
	unexported   map[string][]string // the patterns with export-ignore, by directory
	repositories []*repository
	attributes   bool  // it has a .gitattributes
	err          error // the first failure of Read
}

var commitID = lazyregexp.New(`^[0-9a-f]{7,64}$`)

// output runs git, and puts its message into the error.
func output(git *exec.Cmd) (string, error) {
	out, err := git.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		err = fmt.Errorf("git: %s", bytes.TrimSpace(exit.Stderr))
	}
	return string(out), err
}

// findRelease returns a tag, or a commit that is named by its id. Without a name it returns the tag of HEAD.
func findRelease(ctx context.Context, clone, name string) (*gitcheckout.Tag, error) {
	tag, err := gitcheckout.FindTag(ctx, clone, name)
	if err == nil || !commitID.MatchString(name) {
		return tag, err
	}
	out, err := output(gitcheckout.Git(ctx, clone, "rev-parse", "--verify", name+"^{commit}"))
	if machinefault.Is(err) {
		return nil, err
	}
	if err != nil || !strings.HasPrefix(out, name) { // a branch may have such a name
		return nil, fmt.Errorf("the clone %s has no tag and no commit %s", clone, name)
	}
	id := strings.TrimSpace(out)
	if out, err = output(gitcheckout.Git(ctx, clone, "rev-parse", "--show-prefix", "--show-cdup")); err != nil {
		return nil, err
	}
	place := append(strings.Split(out, "\n"), "")
	dir, err := filepath.EvalSymlinks(clone)
	if err != nil {
		return nil, err
	}
	// A build may take its version from the tag.
	tags, err := output(gitcheckout.Git(ctx, clone, "for-each-ref", "--points-at="+id, "--format=%(refname:strip=2)", "refs/tags"))
	if names := strings.Fields(tags); len(names) == 1 {
		name = names[0]
	}
	return &gitcheckout.Tag{Name: name, Commit: id, Top: filepath.Join(dir, place[1]), Prefix: place[0]}, err
}

// read lists the commit of a tag. The caller must call close, also after an error.
func (c *commit) read(ctx context.Context, tag *gitcheckout.Tag) error {
	c.ctx, c.files, c.directories = ctx, map[string]*entry{}, map[string]bool{".": true}
	c.lacking = map[string]bool{}
	c.links = map[string]bool{}
	c.unexported = map[string][]string{}
	top, err := filepath.Abs(tag.Top)
	if err != nil {
		return err
	}
	if err := c.add(&repository{dir: top, commit: tag.Commit, tag: tag.Name}); err != nil {
		return err
	}
	c.paths = slices.Sorted(maps.Keys(c.files))
	return nil
}

func (c *commit) close() {
	for _, r := range c.repositories {
		r.Close()
	}
}

func (c *commit) add(r *repository) (err error) {
	if r.Repository, err = gitsource.OpenRepository(c.ctx, r.dir, r.commit); err != nil {
		return err
	}
	c.repositories = append(c.repositories, r)
	if r.listing, err = r.List(r.at); err != nil {
		return fmt.Errorf("reading commit %s of %s: %w", r.commit, r.dir, err)
	}
	for _, f := range r.listing.Files {
		c.files[f.Name] = &entry{f, r}
		if f.Mode == modeLink {
			c.links[f.Name] = true
		}
		c.addDirectory(path.Dir(f.Name))
		c.attributes = c.attributes || path.Base(f.Name) == attributesName
	}
	for _, m := range r.listing.Submodules {
		if err := c.addSubmodule(r, strings.TrimPrefix(m.Name, r.at), m.ID); err != nil {
			return err
		}
	}
	return nil
}

// addDirectory records a directory and its parents.
func (c *commit) addDirectory(dir string) {
	for ; !c.directories[dir]; dir = path.Dir(dir) {
		c.directories[dir] = true
	}
}

func (c *commit) addSubmodule(in *repository, name, id string) error {
	r := &repository{dir: filepath.Join(in.dir, filepath.FromSlash(name)), commit: id, at: in.at + name + "/"}
	c.addDirectory(in.at + name)
	_, err := os.Lstat(filepath.Join(r.dir, ".git"))
	if err == nil && filepath.IsLocal(name) {
		err = gitcheckout.Git(c.ctx, r.dir, "cat-file", "-e", id+"^{commit}").Run()
	}
	if machinefault.Is(err) {
		return err
	}
	if err != nil || !filepath.IsLocal(name) {
		c.lacking[in.at+name] = true
		return nil
	}
	return c.add(r)
}

// follow resolves the commit's symbolic links in the path p. It returns "" if a link leads out of the commit.
func (c *commit) follow(p string) string {
	if e := c.files[p]; e != nil && !e.isLink() {
		return p
	}
	at, rest, links := ".", strings.Split(p, "/"), 0
	for len(rest) > 0 {
		next := path.Join(at, rest[0])
		rest = rest[1:]
		switch e := c.files[next]; {
		case next == "..":
			return ""
		case e == nil || !e.isLink():
			at = next
		case links == maxLinks || e.Target == "" || path.IsAbs(e.Target):
			return ""
		default:
			links++
			rest = append(strings.Split(e.Target, "/"), rest...)
		}
	}
	return at
}

// lackingSubmodule returns the submodule in which p lies, if the clone lacks it.
func (c *commit) lackingSubmodule(p string) string {
	for p = path.Dir(p); p != "." && p != "/"; p = path.Dir(p) {
		if c.lacking[p] {
			return p
		}
	}
	return ""
}

func (c *commit) Paths() []string { return c.paths }

func (c *commit) Read(p string) (content []byte, ok bool) {
	e := c.files[c.follow(p)]
	if e == nil || e.SizeBytes > maxTextBytes {
		return nil, false
	}
	var text bytes.Buffer
	if c.err == nil { // after a failure git's answers are out of step
		_, c.err = e.in.Blob(e.ID, e.SizeBytes, &text)
	}
	return text.Bytes(), c.err == nil
}

func (c *commit) inSubmodule(p string) bool { return c.files[p] != nil && c.files[p].in.at != "" }
