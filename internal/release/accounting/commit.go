package accounting

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gavel/cas/tree/ignore"
	"gavel/internal/base/checkout"
)

// entry is a file or a link of the commit.
type entry struct {
	path, id         string
	sizeBytes        int64
	in               *repository
	link, executable bool
	hashed           bool
	sum              [32]byte // if hashed
	target           string   // of a link
}

// commit has the files of a commit, and of the submodules that the clone has. It implements ecosystem.Files.
type commit struct {
	ctx          context.Context // for Read, whose interface has none
	files        map[string]*entry
	directories  map[string]bool
	paths        []string
	lacking      map[string]bool // the submodules that the clone lacks
	repositories []*repository
	ignores      map[string]*ignore.Rules // by directory
	attributes   bool                     // it has a .gitattributes
	err          error                    // the first failure of Read
}

var commitID = regexp.MustCompile(`^[0-9a-f]{7,64}$`)

// findRelease returns a tag, or a commit that is named by its id. Without a name it returns the tag of HEAD.
func findRelease(ctx context.Context, clone, name string) (*checkout.Tag, error) {
	tag, err := checkout.FindTag(ctx, clone, name)
	if err == nil || !commitID.MatchString(name) {
		return tag, err
	}
	out, err := output(checkout.Git(ctx, clone, "rev-parse", "--verify", name+"^{commit}"))
	if err != nil || !strings.HasPrefix(out, name) { // a branch may have such a name
		return nil, fmt.Errorf("the clone %s has no tag and no commit %s", clone, name)
	}
	id := strings.TrimSpace(out)
	if out, err = output(checkout.Git(ctx, clone, "rev-parse", "--show-prefix", "--show-cdup")); err != nil {
		return nil, err
	}
	place := append(strings.Split(out, "\n"), "")
	dir, err := filepath.EvalSymlinks(clone)
	if err != nil {
		return nil, err
	}
	// A build may take its version from the tag.
	tags, err := output(checkout.Git(ctx, clone, "for-each-ref", "--points-at="+id, "--format=%(refname:strip=2)", "refs/tags"))
	if names := strings.Fields(tags); len(names) == 1 {
		name = names[0]
	}
	return &checkout.Tag{Name: name, Commit: id, Top: filepath.Join(dir, place[1]), Prefix: place[0]}, err
}

// read lists the commit of a tag. The caller must call close, also after an error.
func (c *commit) read(ctx context.Context, tag *checkout.Tag) error {
	c.ctx, c.files, c.directories = ctx, map[string]*entry{}, map[string]bool{".": true}
	c.lacking, c.ignores = map[string]bool{}, map[string]*ignore.Rules{}
	top, err := filepath.Abs(tag.Top)
	if err != nil {
		return err
	}
	if err := c.add(&repository{dir: top, commit: tag.Commit}); err != nil {
		return err
	}
	c.paths = slices.Sorted(maps.Keys(c.files))
	return nil
}

func (c *commit) close() {
	for _, r := range c.repositories {
		r.close()
	}
}

func (c *commit) add(r *repository) error {
	c.repositories = append(c.repositories, r)
	out, err := output(checkout.Git(c.ctx, r.dir, "-c", "core.packedGitLimit=32m", "-c", "core.packedGitWindowSize=8m", "ls-tree", "-z", "-r", "-l", "--full-tree", r.commit))
	if err != nil {
		return err
	}
	var links []*entry
	for line := range strings.FieldsFuncSeq(out, func(c rune) bool { return c == 0 }) {
		about, name, _ := strings.Cut(line, "\t")
		fields := append(strings.Fields(about), "", "", "", "") // mode, type, id, size
		e := &entry{path: r.at + name, id: fields[2], in: r, link: fields[0] == "120000", executable: fields[0] == "100755"}
		for dir := path.Dir(e.path); !c.directories[dir]; dir = path.Dir(dir) {
			c.directories[dir] = true
		}
		if fields[1] == "commit" {
			if err := c.addSubmodule(r, name, e.id); err != nil {
				return err
			}
			continue
		}
		if e.sizeBytes, err = strconv.ParseInt(fields[3], 10, 64); err != nil {
			return fmt.Errorf("the clone lacks the content of %q: make a clone without --filter", e.path)
		}
		c.files[e.path] = e
		c.attributes = c.attributes || path.Base(name) == ".gitattributes"
		if e.link && e.sizeBytes <= maxTextBytes {
			links = append(links, e)
		}
	}
	return r.blobs(c.ctx, links, func(e *entry, content io.Reader) error {
		target, err := io.ReadAll(content)
		e.target = string(target)
		return err
	})
}

func (c *commit) addSubmodule(in *repository, name, id string) error {
	r := &repository{dir: filepath.Join(in.dir, filepath.FromSlash(name)), commit: id, at: in.at + name + "/"}
	c.directories[in.at+name] = true
	_, err := os.Lstat(filepath.Join(r.dir, ".git"))
	if err != nil || !filepath.IsLocal(name) || checkout.Git(c.ctx, r.dir, "cat-file", "-e", id+"^{commit}").Run() != nil {
		c.lacking[in.at+name] = true
		return nil
	}
	return c.add(r)
}

// follow resolves the commit's symbolic links in the path p. It returns "" if a link leads out of the commit.
func (c *commit) follow(p string) string {
	if e := c.files[p]; e != nil && !e.link {
		return p
	}
	at, rest, links := ".", strings.Split(p, "/"), 0
	for len(rest) > 0 {
		next := path.Join(at, rest[0])
		rest = rest[1:]
		switch e := c.files[next]; {
		case next == "..":
			return ""
		case e == nil || !e.link:
			at = next
		case links == maxLinks || path.IsAbs(e.target):
			return ""
		default:
			links++
			rest = append(strings.Split(e.target, "/"), rest...)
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

// hash computes the SHA-256 of each of the files that has none yet.
func (c *commit) hash(files []*entry) error {
	by := map[*repository][]*entry{}
	for _, e := range files {
		if !e.hashed {
			e.hashed = true
			by[e.in] = append(by[e.in], e)
		}
	}
	sum, buffer := sha256.New(), make([]byte, 1<<16)
	for r, some := range by {
		err := r.blobs(c.ctx, some, func(e *entry, content io.Reader) error {
			sum.Reset()
			_, err := io.CopyBuffer(sum, content, buffer)
			sum.Sum(e.sum[:0])
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *commit) Paths() []string { return c.paths }

func (c *commit) Read(p string) (content []byte, ok bool) {
	e := c.files[c.follow(p)]
	if e == nil || e.sizeBytes > maxTextBytes {
		return nil, false
	}
	content = make([]byte, e.sizeBytes)
	err := e.in.blobs(c.ctx, []*entry{e}, func(_ *entry, from io.Reader) error {
		_, err := io.ReadFull(from, content)
		return err
	})
	c.err = cmp.Or(c.err, err)
	return content, err == nil
}

// ignored reports whether the commit's .gitignore files match a path. That suggests a generated file, because a project
// ignores the files that it generates.
func (c *commit) ignored(p string) bool {
	for at := p; at != "." && at != "/"; at = path.Dir(at) {
		if rules := c.ignoresIn(path.Dir(at)); rules != nil && rules.Ignored(at, at != p) {
			return true
		}
	}
	return false
}

func (c *commit) ignoresIn(dir string) *ignore.Rules {
	rules, known := c.ignores[dir]
	if known || dir == "/" {
		return rules
	}
	if dir != "." {
		rules = c.ignoresIn(path.Dir(dir))
	}
	if text, ok := c.Read(path.Join(dir, ".gitignore")); ok {
		rules = rules.Below(dir, ignore.Parse(text))
	}
	c.ignores[dir] = rules
	return rules
}
