package gitcheckout

import (
	"context"
	"crypto/sha256"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// maxTagTries limits the subsets of tags that Derive tries. It is enough to try every subset of 12 tags, or to leave
// out any one of thousands of tags.
const maxTagTries = 4096

// epochs are the possible modification times of a build's input files, in Unix seconds, as in package action.
var epochs = []int64{315_532_800, 315_532_800 + 2*24*60*60}

// Seen describes an upload as a proof shows it: with names, sizes and digests, but without content.
type Seen struct {
	Sizes map[string]int64    // of all files, links and directories, as Upload.Size has them
	Sums  map[string][32]byte // the SHA-256 of the files in a .git; nil asks for the .git that this clone would upload now
}

// Digest is the SHA-256 and the size of a file.
type Digest struct {
	SHA256    [32]byte
	SizeBytes int64
}

func digestOf(content []byte) Digest { return Digest{sha256.Sum256(content), int64(len(content))} }

// Derived describes the minimal .git directory of an upload, as Derive has reconstructed it from a clone.
type Derived struct {
	Files map[string]Digest // by path
	// Lacks lists the tags that the clone has on the derived commits, but that the derived .git does not contain.
	Lacks []string
	// OtherHistory is true if the upload's .git has a different part of the commit's history than a new upload from this
	// clone would have. That can happen if the uploader's clone was shallow, or had other tags.
	OtherHistory bool
}

// Derive reconstructs, from a clone, the minimal .git directory that was uploaded with a clean checkout. top is the
// root of the clone. prefix is the uploaded directory, and is either empty or ends with a slash.
//
// This clone may have more history than the uploader's had: it may have gained tags, or the uploader's may have been
// shallow. The argument `seen` describes the upload, and selects which of the commit's ancestors and tags are included.
// It cannot add any content.
func Derive(ctx context.Context, top, commit, prefix string, seen Seen) (Derived, error) {
	out := Derived{Files: map[string]Digest{}}
	r := &repository{dir: filepath.Join(top, filepath.FromSlash(prefix)), prefix: prefix, commit: commit}
	if info, err := os.Lstat(r.dir); err != nil || !info.IsDir() { // a bare clone
		r.dir = top
	}
	err := out.add(ctx, r, seen)
	return out, err
}

// add derives the .git of a repository, and those of its submodules.
func (out *Derived) add(ctx context.Context, r *repository, seen Seen) error {
	lines, err := r.list(ctx, "ls-tree", "-z", "-r", "--full-tree", r.commit)
	if err != nil {
		return err
	}
	for _, line := range lines {
		about, p, _ := strings.Cut(line, "\t")
		fields := append(strings.Fields(about), "", "", "") // mode, type, id
		mode, err := strconv.ParseUint(fields[0], 8, 32)
		if err != nil {
			return err
		}
		if p, below := strings.CutPrefix(p, r.prefix); below { // a clean checkout has all that an upload lacks
			r.index = append(r.index, indexed{path: p, id: fields[2], mode: uint32(mode), sparse: true})
		}
	}
	if _, has := seen.Sizes[r.at+".git"]; has {
		if err := out.derive(ctx, &gitDir{repository: r, files: map[string][]byte{}, refs: map[string]string{}}, seen); err != nil {
			return err
		}
	}
	for _, e := range r.index {
		dir := filepath.Join(r.dir, filepath.FromSlash(e.path))
		if _, has := seen.Sizes[r.at+e.path]; has && e.mode == modeSubmodule && filepath.IsLocal(e.path) && isRepository(dir) {
			if err := out.add(ctx, &repository{dir: dir, at: r.at + e.path + "/", commit: e.id}, seen); err != nil {
				return err
			}
		}
	}
	return nil
}

func (out *Derived) derive(ctx context.Context, d *gitDir, seen Seen) error {
	commits, err := d.ancestors(ctx, seen)
	if err != nil {
		return err
	}
	today, err := d.describedCommits(ctx)
	if err != nil {
		return err
	}
	if seen.Sums == nil {
		commits = today
	}
	out.OtherHistory = out.OtherHistory || !maps.Equal(commits, today)
	if err := d.putHistory(ctx, commits); err != nil {
		return err
	}
	if err := d.putTrees(ctx); err != nil {
		return err
	}
	if seen.Sums != nil {
		if err := out.followUpload(ctx, d, seen, commits); err != nil {
			return err
		}
	}
	d.putHead()
	for _, epoch := range epochs {
		err := d.putIndex(ctx, Upload{Epoch: epoch, Size: func(p string) (int64, bool) { size, ok := seen.Sizes[p]; return size, ok }})
		if err != nil {
			return err
		}
		if d.matchesUpload("index", seen) {
			break
		}
	}
	for name, content := range d.files {
		out.Files[name] = digestOf(content)
	}
	return nil
}

// followUpload gives d the tags that the upload has, and the content that a release adds.
func (out *Derived) followUpload(ctx context.Context, d *gitDir, seen Seen, commits map[string]bool) error {
	optional := []string{d.at + ".git/info/attributes"}
	for ref, id := range d.refs {
		if strings.HasPrefix(ref, "refs/tags/") && !commits[id] {
			optional = append(optional, d.at+ObjectPath(id))
		}
	}
	if err := d.adoptReleaseTag(ctx, seen); err != nil {
		return err
	}
	out.Lacks = append(out.Lacks, d.chooseTags(seen)...)
	err := out.deriveContent(ctx, d, seen)
	for _, name := range optional {
		if _, has := seen.Sums[name]; !has {
			delete(d.files, name)
		}
	}
	return err
}

// matchesUpload reports whether the generated file name has the same digest as that file of the upload's .git.
func (d *gitDir) matchesUpload(name string, seen Seen) bool {
	return sha256.Sum256(d.files[d.at+".git/"+name]) == seen.Sums[d.at+".git/"+name]
}

// ancestors returns the ids of d's commit and of its ancestors, as far as they can be reached through commits that the
// upload contains.
func (d *gitDir) ancestors(ctx context.Context, seen Seen) (map[string]bool, error) {
	var ids strings.Builder
	ids.WriteString(d.commit + "\n")
	for name := range seen.Sums {
		id, ok := strings.CutPrefix(name, d.at+".git/objects/")
		if id = strings.Replace(id, "/", "", 1); ok && len(id) == len(d.commit) && strings.Trim(id, "0123456789abcdef") == "" {
			ids.WriteString(id + "\n")
		}
	}
	kinds, err := d.git(ctx, ids.String(), "cat-file", "--batch-check=%(objectname) %(objecttype)")
	if err != nil {
		return nil, err
	}
	var names []string
	for line := range strings.Lines(kinds) {
		if id, ok := strings.CutSuffix(line, " commit\n"); ok {
			names = append(names, id)
		}
	}
	objects, err := d.read(ctx, names)
	contents := map[string]string{}
	for _, o := range objects {
		contents[o.ID] = o.Content
	}
	commits := map[string]bool{d.commit: true}
	for queue := []string{d.commit}; len(queue) > 0; queue = queue[1:] {
		header, _, _ := strings.Cut(contents[queue[0]], "\nauthor ")
		for _, parent := range strings.Split(header, "\nparent ")[1:] {
			if contents[parent] != "" && !commits[parent] {
				commits[parent], queue = true, append(queue, parent)
			}
		}
	}
	return commits, err
}

// chooseTags removes tags from d, so that d's references equal those in the uploaded .git that `seen` describes. It
// returns the names of the removed tags.
//
// It first removes the tags whose objects the upload lacks. It then tries combinations of the other tags, and keeps
// them all if it finds no match within about maxTagTries tries.
func (d *gitDir) chooseTags(seen Seen) (lacks []string) {
	var tags []string
	remove := func(ref string) {
		delete(d.refs, ref)
		lacks = append(lacks, strings.TrimPrefix(ref, "refs/tags/"))
	}
	for _, ref := range slices.Sorted(maps.Keys(d.refs)) {
		id := d.refs[ref]
		if _, has := seen.Sums[d.at+ObjectPath(id)]; has && strings.HasPrefix(ref, "refs/tags/") {
			tags = append(tags, ref)
		} else if strings.HasPrefix(ref, "refs/tags/") {
			remove(ref)
		}
	}
	tries := 0
	var without func(n int, among []string) bool
	without = func(n int, among []string) bool {
		if n == 0 {
			tries++
			d.putRefs()
			return d.matchesUpload("packed-refs", seen)
		}
		for i := 0; i+n <= len(among) && tries <= maxTagTries; i++ {
			ref, id := among[i], d.refs[among[i]]
			delete(d.refs, ref)
			if without(n-1, among[i+1:]) {
				remove(ref)
				return true
			}
			d.refs[ref] = id
		}
		return false
	}
	found := without(len(tags), tags)
	for n := 0; n < len(tags) && !found; n++ {
		found = without(n, tags)
	}
	return lacks
}

// Show returns a file of a commit, or of a submodule that is checked out below top, or nil. The caller checks its digest.
func Show(ctx context.Context, top, commit, name string) []byte {
	out, err := Git(ctx, top, "cat-file", "blob", commit+":"+name).Output()
	if local := filepath.FromSlash(name); err != nil && filepath.IsLocal(local) {
		out, _ = Git(ctx, filepath.Join(top, filepath.Dir(local)), "cat-file", "blob", "HEAD:./"+filepath.Base(local)).Output()
	}
	return out
}
