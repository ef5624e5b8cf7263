package check

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/cas/tree/ignore"
	"gavel/internal/base/plural"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// ignoreName is the file that lists the paths to leave out of an upload. jobsName is the file that defines the jobs.
const ignoreName, jobsName = ignore.FileName, "gavel.toml"

// wholeMarks are files whose presence shows that a whole project directory was uploaded, and not only some of its files.
var wholeMarks = []string{".git/HEAD", ignoreName, ".gitignore", jobsName}

// upload is the input directory of a submitted build.
type upload struct {
	sizes map[string]int64       // the size of each file, link and directory, by path
	git   map[string]lineage.Sum // the digest of each file in a .git, by path
}

// smallGit is the minimal .git that gavel writes into an upload, recomputed from the user's clone.
type smallGit struct {
	files        map[string]lineage.Digest
	lacks        []string // the clone's tags that the upload lacks
	otherHistory bool
}

func inGit(name string) bool { return strings.Contains("/"+name+"/", "/.git/") }

// matchesDerivedGit reports whether an input is a file of gavel's minimal .git, with the same content as the file recomputed from the clone.
func (in *input) matchesDerivedGit() bool {
	name, ok := in.sourcePath()
	derived, known := in.tree.git.files[name]
	return ok && known && in.identity == identity{sum: derived.SHA256} && !in.executable
}

// upload returns the listing of the tree's sources if a project's whole directory was uploaded. Otherwise it returns nil.
func (t *tree) upload() *upload {
	marked := func(in *input) bool {
		name, ok := in.sourcePath()
		return ok && slices.Contains(wholeMarks, name)
	}
	if t.shared || !t.whole && !slices.ContainsFunc(t.inputs, marked) {
		return nil
	}
	u := &upload{sizes: map[string]int64{}, git: map[string]lineage.Sum{}}
	for _, dir := range t.dirs {
		if name, ok := t.sourcePath(dir); ok {
			u.sizes[strings.TrimSuffix(name, "/")] = 0
		}
	}
	for _, in := range t.inputs {
		if name, ok := in.sourcePath(); ok {
			u.sizes[name] = in.sizeBytes + int64(len(in.target))
			if inGit(name) {
				u.git[name] = in.sum
			}
		}
	}
	return u
}

// locateTrees finds, for each tree, the directory of the commit that its inputs came from. If the inputs include a .git,
// locateTrees recomputes that .git from the clone.
func (g *graph) locateTrees(c *Checkout) (err error) {
	if c == nil {
		return nil
	}
	uploads := 0
	for _, t := range g.trees {
		if !t.whole {
			t.top, t.prefix = c.locate(t)
		}
		u := t.upload()
		if u == nil {
			continue
		}
		if uploads++; uploads > maxUploads {
			return fmt.Errorf("the proof has more than %d uploads of whole directories, which is the limit for a check with a clone", maxUploads)
		}
		if len(u.git) > 0 && c.deriveGit != nil {
			if t.git, err = c.deriveGit(t.prefix, u); err != nil {
				return fmt.Errorf("the inputs' .git cannot be compared with the clone: %w", err)
			}
		}
	}
	return nil
}

// refuseGit adds a failure for the files in a .git that do not match the clone.
func (q *inquiry) refuseGit(files []*input) {
	first, why := files[0], "The build's inputs include a full .git. Build again with gavel run or gavel submit --git, and without a line !/.git in .gavelignore: both then upload a minimal .git"
	small := slices.ContainsFunc(first.tree.inputs, func(in *input) bool { return strings.HasSuffix(in.path, ".git/refs/.keep") }) &&
		!slices.ContainsFunc(files, func(in *input) bool { return strings.Contains(in.path, ".git/objects/pack/") })
	if head := slices.IndexFunc(files, func(in *input) bool { return path.Base(in.path) == "HEAD" }); small && head >= 0 {
		first, why = files[head], "The build had another commit checked out"
	} else if small {
		why = "The build had tags, commits or staged changes that the clone lacks. If your clone is not complete, run git fetch --tags, with --unshallow if it is shallow"
	}
	q.report.Fail("the inputs include files in .git that do not match the clone: %s, such as %s of step %s. %s",
		plural.Count(len(files), "input"), quoted(first.path), first.by.name(), why)
}

// checkCommit checks that the proof, its steps and the checkout all name the same commit.
func (q *inquiry) checkCommit(file *content, steps []*step) {
	r := q.report
	r.Commit = cmp.Or(q.proof.Commit, file.needs[0].step.commit())
	if q.Checkout == nil {
		steps = []*step{file.needs[0].step} // check only the last step: the others may come from other repositories
	} else if r.Commit, r.Compared = cmp.Or(r.Commit, q.Checkout.Commit), true; r.Commit != q.Checkout.Commit {
		r.Fail("the checkout has commit %s, but the proof is for commit %s: check out the proof's commit", q.Checkout.Commit, r.Commit)
	}
	for _, s := range steps {
		if signed := s.commit(); signed != "" && signed != r.Commit {
			r.Fail("the farm's signed record says that step %s was built from commit %s, and not from commit %s", s.name(), signed, r.Commit)
		}
	}
}

func (s *step) commit() string {
	_, commit, _ := attest.ParseSource(s.recipe.Source) // most steps name no commit
	return commit
}

// checkLeftOut lists the commit's files that no step had as input. It adds a failure if a step lacks one that belongs in it.
func (q *inquiry) checkLeftOut(steps []*step, inputs []*input) {
	r, c := q.report, q.Checkout
	if c == nil {
		return
	}
	had := map[string]bool{}
	for _, in := range inputs {
		if in.class == classSource || in.class == classRewritten || in.class == classDiffers { // a file that differs is reported elsewhere
			had[in.pathIn(c)] = true
		}
	}
	for name := range c.files {
		if !had[name] {
			r.LeftOut = append(r.LeftOut, name)
		}
	}
	slices.Sort(r.LeftOut)
	for _, s := range steps {
		r.noteGit(s.tree.git)
		selects := strings.Contains(s.recipe.Variable(lineage.LimitsVariable), lineage.LimitInputs)
		if lacking := c.missingFromUpload(s.tree); len(lacking) > 0 && !selects {
			r.Fail("step %s had a whole directory as its input, but that directory lacks %s of the commit %.12s: %s. The step was built from another commit, or with files deleted. To leave files out on purpose, list them in a committed %s",
				s.name(), plural.Count(len(lacking), "file"), c.Commit, joinFirstFew(lacking, ", "), ignoreName)
		}
	}
}

// noteGit records how a step's .git differs from the one that the clone would upload.
func (r *Report) noteGit(git smallGit) {
	for _, tag := range git.lacks {
		r.GitLacks = append(r.GitLacks, shown(tag))
	}
	slices.Sort(r.GitLacks)
	r.GitLacks = slices.Compact(r.GitLacks)
	r.otherHistory = r.otherHistory || git.otherHistory
}

// missingFromUpload returns the quoted paths of the commit's files that are missing from an upload of a whole directory.
func (c *Checkout) missingFromUpload(t *tree) (paths []string) {
	u := t.upload()
	if u == nil {
		return nil
	}
	for _, name := range c.lacking(t.prefix, func(name string) bool { _, has := u.sizes[name]; return has }) {
		paths = append(paths, quoted(t.prefix+name))
	}
	return paths
}

// lacking returns the sorted paths in dir of the files that an upload of that whole directory must have, but lacks.
func (c *Checkout) lacking(dir string, has func(name string) bool) (names []string) {
	for own, f := range c.files {
		name, below := strings.CutPrefix(own, dir)
		if !below || has(name) {
			continue
		}
		if !leadsOut(name, f.target) && !c.ignored(dir, name, false) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// leadsOut reports whether a link points outside the uploaded directory. The target of a file is empty.
func leadsOut(name, target string) bool {
	return path.IsAbs(target) || within(path.Join(path.Dir(name), target), "..")
}

func within(p, dir string) bool { return strings.HasPrefix(p+"/", dir+"/") }

// ignored reports whether the commit's ignore files exclude a file from an upload of the directory top.
func (c *Checkout) ignored(top, name string, ofRelease bool) bool {
	var rules *ignore.Rules
	dir := "."
	for part := range strings.SplitSeq(name, "/") {
		rules = rules.Below(dir, c.patterns(c.ignoreFile(path.Join(top, dir), ofRelease)))
		if dir = path.Join(dir, part); rules.Ignored(dir, dir != name) {
			return true
		}
	}
	return false
}

// ignoreFile returns the path of a directory's ignore file. A release reads only a file with the exact name.
func (c *Checkout) ignoreFile(dir string, ofRelease bool) string {
	exact := path.Join(dir, ignoreName)
	if _, has := c.files[exact]; has || ofRelease {
		return exact
	}
	return cmp.Or(c.likeIgnoreFile[dir], exact)
}

// patterns reads an ignore file of the commit. An unreadable ignore file excludes nothing.
func (c *Checkout) patterns(name string) ignore.Patterns {
	p, known := c.ignores[name]
	if _, has := c.files[name]; has && !known && c.read != nil {
		p, _ = ignore.ParseStored(c.read(name))
		c.ignores[name] = p
	}
	return p
}
