package gitcheckout

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Tag is a tag of a clone.
type Tag struct {
	Name, Commit string
	// Top is the top of the work tree, or a bare clone. Prefix leads from there to the directory that was given: it
	// is empty or ends in a slash.
	Top, Prefix string
}

// FindTag returns the tag with a name. Without a name it returns the one tag of HEAD.
func FindTag(ctx context.Context, dir, name string) (*Tag, error) {
	r := &repository{dir: dir}
	out, err := r.git(ctx, "", "rev-parse", "--show-prefix", "--show-cdup")
	if err != nil {
		return nil, err
	}
	lines := append(strings.Split(out, "\n"), "")
	top, err := filepath.EvalSymlinks(dir) // or ".." would lead elsewhere
	if err != nil {
		return nil, err
	}
	if name == "" {
		if out, err = r.git(ctx, "", "for-each-ref", "--points-at=HEAD", "--format=%(refname:strip=2)", "refs/tags"); err != nil {
			return nil, err
		}
		switch names := strings.Split(strings.TrimSuffix(out, "\n"), "\n"); {
		case out == "":
			return nil, errors.New("the commit that is checked out has no tag: make one, as with `git tag v1.0.0`, or name a tag")
		case len(names) > 1:
			return nil, fmt.Errorf("the commit that is checked out has the tags %s: name one of them", strings.Join(names, ", "))
		default:
			name = names[0]
		}
	}
	// Unlike show-ref, for-each-ref does not fail for an absent tag. Unlike rev-parse, it does not take v1~2.
	if out, err = r.git(ctx, "", "for-each-ref", "--format=%(refname:strip=2) %(objectname)", "refs/tags/"+name); err != nil {
		return nil, err
	}
	id, found := strings.CutPrefix(out, name+" ") // a pattern or a directory lists other names
	if !found {
		return nil, fmt.Errorf("the clone %s has no tag %.200q: `git fetch --tags` fetches new tags", dir, name)
	}
	commit, err := r.peel(ctx, strings.TrimSpace(id))
	if err != nil {
		return nil, fmt.Errorf("reading the commit of the tag %.200q: %w", name, err)
	}
	return &Tag{Name: name, Commit: commit, Top: filepath.Join(top, lines[1]), Prefix: lines[0]}, nil
}

// peel returns the id of the commit to which an object leads through any number of tags.
func (r *repository) peel(ctx context.Context, id string) (string, error) {
	for {
		objects, err := r.read(ctx, []string{id})
		switch {
		case err != nil:
			return "", err
		case len(objects) != 1 || objects[0].ID != id:
			return "", fmt.Errorf("the clone has no object %.200q", id)
		case objects[0].Kind == "commit":
			return id, nil
		case objects[0].Kind != "tag":
			return "", fmt.Errorf("it points at no commit: %s is a %s", id, objects[0].Kind)
		}
		first, _, _ := strings.Cut(objects[0].Content, "\n")
		id = strings.TrimPrefix(first, "object ")
	}
}

// LFSPath returns where a clone keeps the content that a pointer of Git LFS names by its SHA-256 in hex.
func LFSPath(ctx context.Context, dir, sum string) (string, error) {
	out, err := (&repository{dir: dir}).git(ctx, "", "rev-parse", "--git-common-dir")
	common := filepath.FromSlash(strings.TrimSuffix(out, "\n"))
	if !filepath.IsAbs(common) {
		common = filepath.Join(dir, common)
	}
	return filepath.Join(common, "lfs", "objects", sum[:2], sum[2:4], sum), err
}

// Committed is the input from which the minimal .git directory of a release is generated. It contains nothing from a
// work tree or from a clone's settings.
type Committed struct {
	ID, Commit string // the commit's id and content
	Tag        string // empty for a submodule
	// Root is the id of the commit's tree. Own is the id of the tree that the build gets as its work tree.
	Root, Own string
	Trees     []string // the contents of Own and of the trees below it
	Index     []Tracked
	Epoch     int64 // as in Upload
	// Archives is true if git archive must work in the generated .git. The caller must then add the git blobs of the
	// build's input files.
	Archives bool
}

// Tracked is a file, a link or a submodule of a commit.
type Tracked struct {
	Path, ID  string
	Mode      uint32
	SizeBytes int64
	Target    string // of a link
	// Unchanged tells git to assume that the file is unchanged. It is set if the file is left out of the build's inputs, or
	// if the build gets its content from Git LFS. It is not set for a file that the user has deleted.
	Unchanged bool
	Absent    bool // the build does not get it
}

// GitFiles returns the files of a minimal .git directory with one commit, by path. The tag is always rewritten as an
// annotated tag without a message. So git describe finds the tag, and the result is the same for clones whose tag
// objects differ, as in GitHub's CI jobs.
func (c *Committed) GitFiles() map[string][]byte {
	d := &gitDir{repository: &repository{commit: c.ID}, files: map[string][]byte{}, refs: map[string]string{}}
	d.putObject(Object{Kind: "commit", Content: c.Commit})
	if cut, _ := withParents(c.Commit, nil); cut != c.Commit {
		d.put("shallow", []byte(c.ID+"\n"))
	}
	if c.Tag != "" {
		d.refs["refs/tags/"+c.Tag] = d.putReleaseTag(c.Tag, c.Commit)
	}
	if c.Own != c.Root {
		d.refs["refs/replace/"+c.Root] = c.Own
	}
	for _, tree := range c.Trees {
		d.putObject(Object{Kind: "tree", Content: tree})
	}
	for _, t := range c.Index {
		if t.Target != "" {
			d.putObject(Object{Kind: "blob", Content: t.Target})
		}
	}
	d.putHead()
	if c.Archives {
		d.putExportIgnore(c.Index)
	}
	d.encodeIndex(slices.SortedFunc(slices.Values(c.Index), func(a, b Tracked) int { return strings.Compare(a.Path, b.Path) }), c.Epoch)
	return d.files
}

// putReleaseTag writes the tag of a release, and returns its id. commit is the content of the commit's object.
func (d *gitDir) putReleaseTag(name, commit string) string {
	return d.putObject(Object{Kind: "tag", Content: fmt.Sprintf("object %s\ntype commit\ntag %s\ntagger %s\n\n%[2]s\n", d.commit, name, Committer(commit))})
}

// adoptReleaseTag handles an upload that gavel release has made. Such an upload has the commit's tag rewritten as an
// annotated tag without a message. For each tag of the commit, adoptReleaseTag computes that form, and uses it if the
// upload has the same object.
func (d *gitDir) adoptReleaseTag(ctx context.Context, seen Seen) error {
	commit, err := d.read(ctx, []string{d.commit})
	if err != nil {
		return err
	}
	names, err := d.git(ctx, "", "for-each-ref", "--points-at="+d.commit, "--format=%(refname:strip=2)", "refs/tags")
	for name := range strings.Lines(names) {
		name = strings.TrimSuffix(name, "\n")
		if id := d.putReleaseTag(name, commit[0].Content); d.matchesUpload(objectName(id), seen) {
			d.refs["refs/tags/"+name] = id
		} else {
			delete(d.files, d.at+ObjectPath(id))
		}
	}
	return err
}

// Committer returns the line of a commit's object that has the committer's name, address, time and zone.
func Committer(commit string) string {
	head, _, _ := strings.Cut(commit, "\n\n")
	_, line, _ := strings.Cut(head, "\ncommitter ")
	line, _, _ = strings.Cut(line, "\n")
	return line
}
