package explain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/cas/tree"
)

var errLimit = errors.New("the inputs differ in too many places to compare")

// directories are two versions of the directory at a path. The path ends with a slash, or is empty for the root.
type directories struct {
	path          string
	before, after cas.Digest
}

// entry is a file, a link or a directory. Its zero value is a missing one.
type entry struct {
	form   string // as a change shows it; see list
	digest cas.Digest
	offset int64 // of a file's time
}

const (
	directoryForm = "a directory"
	// oldTime is the placeholder in Change.Before for a file that differs only in its modification time.
	oldTime = "one modification time"
)

// walk compares two trees. It reads a directory only if its digests differ.
type walk struct {
	*Comparer
	before, after storedaction.Reader
}

func (c *Comparer) list(ctx context.Context, from storedaction.Reader, at string, d cas.Digest) (map[string]entry, error) {
	if c.work++; c.work > maxWork || len(at) > tree.MaxPathBytes {
		return nil, errLimit
	}
	raw, err := read(ctx, from, d, tree.MaxDirectoryBytes)
	if err != nil {
		return nil, err
	}
	dir, err := tree.ParseDirectory(raw)
	if err != nil {
		return nil, fmt.Errorf("directory %s: %w", d, err)
	}
	entries := map[string]entry{}
	for _, n := range dir.Files {
		e := entry{"a file", n.Digest, n.OffsetSeconds}
		if n.Executable {
			e.form = "an executable file"
		}
		entries[n.Name.String()] = e
	}
	for _, n := range dir.Directories {
		entries[n.Name.String()] = entry{form: directoryForm, digest: n.Digest}
	}
	for _, n := range dir.Symlinks {
		entries[n.Name.String()] = entry{form: "a link to " + n.Target}
	}
	return entries, nil
}

func (w walk) listBoth(ctx context.Context, dirs directories) (before, after map[string]entry, err error) {
	if before, err = w.list(ctx, w.before, dirs.path, dirs.before); err != nil {
		return nil, nil, err
	}
	after, err = w.list(ctx, w.after, dirs.path, dirs.after)
	return before, after, err
}

func (w walk) compare(ctx context.Context, dirs directories) (d Difference, _ error) {
	if known, ok := w.known[dirs]; ok || dirs.before == dirs.after {
		return known, nil
	}
	if strings.HasSuffix("/"+dirs.path, "/.git/") {
		return w.compareGit(ctx, dirs)
	}
	before, after, err := w.listBoth(ctx, dirs)
	if errors.Is(err, cas.ErrNotFound) {
		return Difference{Gone: true}, nil
	} else if err != nil {
		return d, err
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	names = slices.DeleteFunc(names, func(name string) bool { return before[name] == after[name] })
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		part, err := w.compareEntries(ctx, dirs.path+name, before[name], after[name])
		if err != nil {
			return d, err
		}
		room := maxChanges - len(d.Changes)
		d.Changes = append(d.Changes, part.Changes[:min(room, len(part.Changes))]...)
		if d.Gone, d.More = d.Gone || part.Gone, part.More || len(part.Changes) > room; d.More {
			break
		}
	}
	if w.known == nil {
		w.known = map[directories]Difference{}
	}
	if !d.Gone { // another account may still have the directory
		w.known[dirs] = d
	}
	w.work += len(d.Changes)
	return d, nil
}

func (w walk) compareEntries(ctx context.Context, path string, before, after entry) (Difference, error) {
	c := Change{Kind: File, Name: path, How: Changed}
	switch {
	case before.form == directoryForm && after.form == directoryForm:
		return w.compare(ctx, directories{path + "/", before.digest, after.digest})
	case before.form == "":
		c.How, c.Name = Added, w.nameOf(ctx, w.after, path, after)
	case after.form == "":
		c.How, c.Name = Removed, w.nameOf(ctx, w.before, path, before)
	case before.form != after.form:
		c.Before, c.After = excerpts(before.form, after.form)
	case before.digest == after.digest:
		c.Before, c.After = oldTime, "another"
	}
	return Difference{Changes: []Change{c}}, nil
}

// nameOf returns the path to report for an added or removed entry. For a directory with a single entry it returns the
// path of that entry.
func (c *Comparer) nameOf(ctx context.Context, from storedaction.Reader, path string, e entry) string {
	if e.form != directoryForm {
		return path
	}
	if entries, _ := c.list(ctx, from, path, e.digest); len(entries) == 1 { // after an error the directory is still a true name
		for name, only := range entries {
			return c.nameOf(ctx, from, path+"/"+name, only)
		}
	}
	return path + "/"
}
