package gitcheckout

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// sharedRefs are the references that belong to a repository's history. All others are the user's own, such as
// refs/stash, refs/notes, refs/original and refs/replace.
var sharedRefs = []string{"refs/heads", "refs/tags", "refs/remotes"}

// packName is the name of a history's pack, without its extension.
const packName = "pack-history"

// BareFiles returns the files of a copy of the git directory dir, by path. It writes the copy's pack into the empty
// directory packDir. The copy has the history that HEAD, the branches and the tags reach, and nothing else.
func BareFiles(ctx context.Context, dir, packDir string) (map[string][]byte, error) {
	d := &gitDir{repository: &repository{dir: dir, bare: true}, files: map[string][]byte{}, refs: map[string]string{}}
	out, err := d.git(ctx, "", "rev-parse", "--revs-only", "HEAD^{commit}") // prints no id before the first commit
	if err != nil {
		return nil, err
	}
	d.commit = strings.TrimSpace(out)
	if err := d.putPack(ctx, packDir); err != nil {
		return nil, err
	}
	d.putHead()
	d.files[".git/config"] = append(d.files[".git/config"], "[core]\n\tbare = true\n"...)
	files := map[string][]byte{}
	for name, content := range d.files {
		files[strings.TrimPrefix(name, ".git/")] = content
	}
	return files, nil
}

// putPack records HEAD's branch and the shared references, and packs the objects that they reach into packDir. It
// copies no pack of the clone, because a pack also holds the stash and dropped commits.
func (d *gitDir) putPack(ctx context.Context, packDir string) error {
	listed, err := d.git(ctx, "", append([]string{"for-each-ref", "--format=%(objectname) %(refname)"}, sharedRefs...)...)
	if err != nil {
		return err
	}
	for line := range strings.Lines(listed) {
		id, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		d.refs[name] = id
	}
	branch, _ := d.git(ctx, "", "symbolic-ref", "-q", "HEAD") // it fails if HEAD is detached
	d.branch = strings.TrimSuffix(branch, "\n")
	out, err := d.git(ctx, "", "rev-parse", "--show-object-format", "--git-path", "shallow")
	if err != nil {
		return err
	}
	format, shallow, _ := strings.Cut(strings.TrimSuffix(out, "\n"), "\n")
	d.sha256 = format == "sha256"
	if !filepath.IsAbs(shallow) {
		shallow = d.dir + "/" + shallow // not joined, because ".." after a link means the parent of the link's target
	}
	if content, err := os.ReadFile(shallow); err == nil {
		d.put("shallow", content)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	tips := strings.Fields(strings.Join(slices.Sorted(maps.Values(d.refs)), " ") + " " + d.commit)
	return d.writePack(ctx, tips, packDir, format)
}

// writePack writes a pack of the objects that tips reach, and its index.
func (d *gitDir) writePack(ctx context.Context, tips []string, packDir, format string) error {
	pack, err := os.Create(filepath.Join(packDir, packName+".pack"))
	if err != nil {
		return err
	}
	// One thread gives the same pack each time, so the farm has it already.
	c := d.command(ctx, "pack-objects", "--revs", "--stdout", "--quiet", "--threads=1", "--delta-base-offset", "--missing=allow-promisor")
	var says strings.Builder
	c.Env = append(c.Env, "GIT_GRAFT_FILE="+filepath.Join(packDir, "none")) // a graft could attach a dropped commit
	c.Stdin, c.Stdout, c.Stderr = strings.NewReader(strings.Join(append(tips, ""), "\n")), pack, &says
	if err = errors.Join(c.Run(), pack.Close()); err == nil {
		c = Isolated(ctx, packDir, "-c", "pack.writeReverseIndex=false", "index-pack", "--object-format="+format, packName+".pack")
		c.Stderr = &says
		err = c.Run()
	}
	if err != nil {
		return errors.Join(ctx.Err(), fmt.Errorf("git cannot pack the history of %s: %q: %w", d.dir, strings.TrimSpace(says.String()), err))
	}
	return nil
}
