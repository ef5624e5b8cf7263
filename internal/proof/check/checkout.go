package check

import (
	"cmp"
	"crypto/sha256"
	"path"
	"slices"
	"strings"

	"gavel/cas/tree/ignore"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// Checkout holds the files of a commit.
type Checkout struct {
	Commit string // in hex

	dir   string // the directory that the user gave, relative to the repository's root
	files map[string]commitFile
	paths map[identity][]string
	// unfetched lists the submodules that are not checked out. Their files are unknown.
	unfetched []string

	// read returns the content of a file of the commit, or nil. deriveGit recomputes the minimal .git that gavel adds to an uploaded
	// directory. Both functions are nil without a clone.
	read      func(name string) []byte
	deriveGit func(dir string, u *upload) (smallGit, error)
	ignores   map[string]ignore.Patterns // caches the ignore patterns of each directory
	// likeIgnoreFile has, for a directory, the first file whose name resembles that of an ignore file.
	likeIgnoreFile map[string]string
	// These are set only with a clone.
	top     string // its directory, without links
	history history
	jobs    jobs
}

// history answers questions about the commit's place in the clone's history.
type history struct {
	seconds func() (string, error) // the commit's time
	hasTag  func(tag string) bool
	// describe returns the output of git describe. It returns `had` if a clone with fewer tags prints that.
	describe func(had string) (string, error)
}

// jobs knows the jobs of a commit. A browser has no clone, and leaves out its only implementation, jobBook.
type jobs interface {
	check(q *inquiry) (claimed bool, _ error)
	listsDownload(at location, sum lineage.Sum) bool
}

// commitFile is a file of a commit. If Git converts the file on checkout, `written` is the converted file's digest.
type commitFile struct {
	sum, written lineage.Sum
	target       string
	executable   bool
	sizeBytes    int64
}

func newCheckout(commit, dir string, files map[string]commitFile) *Checkout {
	c := &Checkout{Commit: commit, dir: dir, files: files, paths: make(map[identity][]string, 2*len(files)), ignores: map[string]ignore.Patterns{}}
	c.likeIgnoreFile = map[string]string{}
	for name, f := range files {
		if f.target == "" && ignore.ResemblesFileName(path.Base(name)) {
			dir := path.Dir(name)
			c.likeIgnoreFile[dir] = min(name, cmp.Or(c.likeIgnoreFile[dir], name))
		}
		for _, id := range []identity{{sum: f.sum}, {sum: f.written}, {target: f.target}} {
			if id != (identity{}) {
				c.paths[id] = append(c.paths[id], name)
			}
		}
	}
	return c
}

// Has reports whether the input f comes from the commit, so that no step has to produce it. It is true if f matches a
// file of the commit, whichever subdirectory was uploaded. It is also true for any file in .git, except for a .git/HEAD
// that does not name this commit.
func (c *Checkout) Has(f lineage.File) bool {
	name := strings.TrimPrefix(f.Path, attest.SourceDir+"/")
	if rest, ok := strings.CutPrefix(name, ".git/"); ok {
		return rest != "HEAD" || f.SHA256 == c.head()
	}
	return slices.ContainsFunc(c.paths[identity{f.SHA256, f.Target}], func(own string) bool {
		_, ok := cutPathSuffix(own, name)
		return ok || generated(name)
	})
}

// head returns the digest of the file HEAD in the .git that gavel adds to an upload.
func (c *Checkout) head() lineage.Sum { return sha256.Sum256([]byte(c.Commit + "\n")) }

// cutPathSuffix reports whether the path `own` ends in the path `name`, and returns the part before it. For "a/b/c" and "b/c"
// it returns "a/".
func cutPathSuffix(own, name string) (dir string, ok bool) {
	dir, ok = strings.CutSuffix(own, name)
	return dir, ok && (dir == "" || dir[len(dir)-1] == '/')
}

// locate works out where in the commit the inputs of t come from, because the proof does not record that. It returns
// two directories that correspond: `top` in the steps' input root, and `prefix` in the commit. It picks the pair under
// which the most inputs match, and in a tie prefers c.dir.
//
// `top` is usually empty. But a client may put the repository deeper in the input root, at or above a step's working
// directory.
func (c *Checkout) locate(t *tree) (top, prefix string) {
	type choice struct{ top, prefix string }
	votes := map[choice]int{}
	for _, in := range t.inputs {
		name, ok := in.sourcePath()
		if !ok || in.sum == lineage.EmptySum {
			continue
		}
		for _, own := range c.paths[in.identity] {
			if dir, ok := cutPathSuffix(own, name); ok {
				votes[choice{"", dir}]++
			} else if dir, ok := cutPathSuffix(name, own); ok && !t.beside && t.workDirs[strings.TrimSuffix(dir, "/")] {
				votes[choice{dir, ""}]++
			}
		}
	}
	readers := choice{"", c.dir}
	best := readers
	for x, n := range votes {
		before := cmp.Or(strings.Compare(x.top, best.top), len(x.prefix)-len(best.prefix), strings.Compare(x.prefix, best.prefix)) < 0
		if n > votes[best] || n == votes[best] && best != readers && before {
			best = x
		}
	}
	return best.top, best.prefix
}

// compare classifies an input by comparing it with the commit's file at the path `name`. It also reports whether the commit's file is
// executable. compare follows the commit's symbolic links, because Bazel sends the target's content in place of a link.
func (c *Checkout) compare(name string, id identity) (_ class, executable bool) {
	f, ok := c.files[name]
	switch {
	case ok && id.target == "" && f.sum == id.sum, ok && id.target != "" && f.target == id.target:
		return classSource, f.executable // without symlink support, Git writes a link as a file that holds the target path
	case id.target == "" && (!ok || f.target != ""):
		if to, leads := c.resolvePath(name); leads {
			f, ok = to, true
		}
	}
	switch {
	case !ok:
		return classUnexplained, false
	case id.target == "" && f.sum == id.sum:
		return classSource, f.executable
	case id.target == "" && f.written == id.sum:
		return classRewritten, f.executable
	}
	return classDiffers, false
}

// resolvePath returns the commit's file at a path, after resolving symbolic links.
func (c *Checkout) resolvePath(rest string) (commitFile, bool) {
	at := ""
	for links := 0; links <= maxLinks; {
		name, after, more := strings.Cut(rest, "/")
		next := path.Join(at, name)
		switch f, ok := c.files[next]; {
		case path.IsAbs(f.target):
			return commitFile{}, false
		case f.target != "" && more:
			rest, links = f.target+"/"+after, links+1
		case f.target != "":
			rest, links = f.target, links+1
		case !more:
			return f, ok
		default:
			at, rest = next, after
		}
	}
	return commitFile{}, false
}
