package gitcheckout

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// read returns objects by their names. It checks each against its id.
func (r *repository) read(ctx context.Context, names []string) ([]Object, error) {
	if len(names) == 0 {
		return nil, nil
	}
	out, err := r.git(ctx, strings.Join(names, "\n")+"\n", "cat-file", "--batch")
	if err != nil {
		return nil, err
	}
	all, err := ReadObjects(strings.NewReader(out), len(names))
	if err != nil {
		return nil, fmt.Errorf("reading the clone %s: %w", r.dir, err)
	}
	return all, nil
}

// describedCommits returns the commits that the usual forms of git describe need. These are the commits from HEAD back to each
// of four tags: the nearest tag, the nearest annotated tag, the nearest version tag, and the nearest tag that is named
// after the subdirectory.
func (d *gitDir) describedCommits(ctx context.Context) (map[string]bool, error) {
	forms := [][]string{{"--tags"}, {}, {"--tags", "--match=v[0-9]*"}}
	if d.prefix != "" {
		forms = append(forms, []string{"--tags", "--match=" + d.prefix + "*", "--match=" + path.Base(d.prefix) + "*"})
	}
	commits, seen := map[string]bool{d.commit: true}, map[string]bool{d.commit: true}
	for _, form := range forms {
		out, err := d.git(ctx, "", slices.Concat([]string{"describe", "--always", "--abbrev=0"}, form, []string{d.commit})...)
		if err != nil {
			return nil, err
		}
		tag := strings.TrimSpace(out) // HEAD's id if there is no such tag
		if seen[tag] {
			continue
		}
		seen[tag] = true
		tagged := "refs/tags/" + tag + "^{commit}"
		for _, which := range [][]string{{"--no-walk", tagged}, {d.commit, "^" + tagged}} {
			// A tag that was renamed is described by its first name, which is no reference.
			if out, err = d.git(ctx, "", slices.Concat([]string{"rev-list", "--ignore-missing"}, which, []string{"--"})...); err != nil {
				return nil, err
			}
			for id := range strings.FieldsSeq(out) {
				commits[id] = true
			}
		}
	}
	return commits, nil
}

// putDescribedHistory writes the commits that git describe needs, and their tags. Where the history is cut, a commit is marked as
// shallow. A merge that keeps only some of its parents gets a replacement object, because a shallow commit has no
// parents at all.
func (d *gitDir) putDescribedHistory(ctx context.Context) error {
	commits, err := d.describedCommits(ctx)
	if err != nil {
		return err
	}
	return d.putHistory(ctx, commits)
}

func (d *gitDir) putHistory(ctx context.Context, commits map[string]bool) error {
	names := slices.Sorted(maps.Keys(commits))
	tags, err := d.git(ctx, "", "for-each-ref", "--format=%(refname) %(objectname) %(type) %(object)", "refs/tags")
	if err != nil {
		return err
	}
	for line := range strings.Lines(tags) {
		switch f := strings.Fields(line); {
		case len(f) == 2 && commits[f[1]]:
			d.refs[f[0]] = f[1]
		case len(f) == 4 && commits[f[3]]: // annotated
			d.refs[f[0]], names = f[1], append(names, f[1])
		}
	}
	objects, err := d.read(ctx, names)
	var shallow []byte
	for _, o := range objects {
		d.putObject(o)
		if o.Kind != "commit" {
			continue
		}
		switch cut, kept := withParents(o.Content, commits); {
		case cut == o.Content:
		case kept == 0:
			shallow = append(shallow, o.ID+"\n"...)
		default:
			d.refs["refs/replace/"+o.ID] = d.putObject(Object{Kind: o.Kind, Content: cut})
		}
	}
	if len(shallow) > 0 {
		d.put("shallow", shallow)
	}
	return err
}

// withParents removes from a commit object the parents that are not in set. It returns the rewritten commit and the
// number of remaining parents.
func withParents(commit string, set map[string]bool) (cut string, kept int) {
	tree, rest, _ := strings.Cut(commit, "\n")
	cut = tree + "\n"
	for strings.HasPrefix(rest, "parent ") {
		var line string
		if line, rest, _ = strings.Cut(rest, "\n"); set[strings.TrimPrefix(line, "parent ")] {
			cut, kept = cut+line+"\n", kept+1
		}
	}
	return cut + rest, kept
}

// putTrees writes the tree objects of HEAD. If a subdirectory is uploaded, its tree replaces the commit's tree, so that
// git takes the build's files for the whole work tree.
func (d *gitDir) putTrees(ctx context.Context) error {
	out, err := d.git(ctx, d.commit+"^{tree}\n"+d.commit+":"+d.prefix+"\n", "cat-file", "--batch-check=%(objectname) %(objecttype)")
	if err != nil {
		return err
	}
	first, second, _ := strings.Cut(strings.TrimSpace(out), "\n")
	root := strings.TrimSuffix(first, " tree")
	own, committed := strings.CutSuffix(second, " tree")
	if !committed {
		d.refs["refs/replace/"+root] = d.putObject(Object{Kind: "tree"})
		return nil
	}
	if own != root {
		d.refs["refs/replace/"+root] = own
	}
	below, err := d.list(ctx, "ls-tree", "-z", "-r", "-d", "--full-tree", own)
	if err != nil {
		return err
	}
	names := []string{own}
	for _, line := range below {
		if f := strings.Fields(line); len(f) > 2 && f[1] == "tree" {
			names = append(names, f[2])
		}
	}
	return d.copyObjects(ctx, names)
}

// putRefs writes all references into one file, whose name does not depend on theirs.
func (d *gitDir) putRefs() {
	var packed []byte
	for _, name := range slices.Sorted(maps.Keys(d.refs)) {
		packed = fmt.Appendf(packed, "%s %s\n", d.refs[name], name)
	}
	d.put("packed-refs", packed)
}
