//go:build !js

package check

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/packagelocks"
	"gavel/internal/base/symlinks"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// addInputs collects the job's files in the order in which gavel run does: the commit's, those of other jobs, the
// downloads, and .git.
func (d *derivation) addInputs(c *Checkout) error {
	d.files, d.dirs = map[string]lineage.File{}, map[string]bool{".": true}
	for own, f := range c.files {
		name, below := strings.CutPrefix(own, d.job.dir)
		if !below || !d.selects(name) || c.ignored(d.job.dir, name, d.release != "") {
			continue
		}
		if f.target == "" {
			d.add(d.committed(f, name))
		} else if target := d.uploadedTarget(c, name, f.target); target != "" {
			d.add(lineage.File{Path: name, Target: target})
		}
	}
	for need, s := range d.needs { // no two jobs have an output at one path
		d.addOutputs(need, s.result)
	}
	for _, download := range d.job.Downloads() {
		if d.files[download.Path].SHA256 != download.SHA256 {
			d.add(lineage.File{Path: download.Path, Digest: lineage.Digest{SHA256: download.SHA256, SizeBytes: d.filled.files[download.Path].SizeBytes}})
		}
	}
	for dir := range d.filled.dirs {
		if d.isEmptyInStep(dir) {
			d.addDir(dir)
		}
	}
	d.Anew = slices.ContainsFunc(slices.Concat(d.Outputs, d.Reports), func(p string) bool { return d.dirs[p] || d.files[p].Path != "" })
	if !d.getsCommit() {
		return nil
	}
	return d.addGit(c)
}

// selects reports whether the job gets a file of its directory. A job with inputs gets its lock files too. Only the
// step tells which of them the job's command uses.
func (d *derivation) selects(name string) bool {
	j := d.job
	if d.release != "" || j.Inputs.Has(name) || slices.Contains(j.Locks(), name) {
		return true
	}
	_, had := d.filled.files[name]
	inLockDir := func(dir string) bool { return path.Dir(name) == dir && packagelocks.Is(name) }
	return had && (len(j.Locks()) == 0 && packagelocks.FoundAt(name) || slices.ContainsFunc(j.Locks(), inLockDir))
}

// committed returns a file of the commit as an input, in the form in which the step had it.
func (d *derivation) committed(own commitFile, name string) lineage.File {
	f := lineage.File{Path: name, Digest: lineage.Digest{SHA256: own.sum, SizeBytes: own.sizeBytes}, Executable: own.executable, Stale: d.declares(name)}
	if had := d.filled.files[name]; own.written != (lineage.Sum{}) && had.SHA256 == own.written {
		f.Digest = had.Digest
	}
	return f
}

// uploadedTarget returns the target that a link of the commit has in the job, or "" if the job lacks the link. A target may
// have ".." after a name, or leave the job's directory. A release omits such a link. gavel run shortens the target if it
// ends in the directory.
func (d *derivation) uploadedTarget(c *Checkout, name, target string) string {
	if !leadsOut(name, target) && !symlinks.Winds(target) {
		return target
	}
	if d.release != "" || path.IsAbs(target) {
		return ""
	}
	from := path.Dir(d.job.dir + name)
	at := from
	for part := range strings.SplitSeq(target, "/") {
		if c.files[at].target != "" {
			return target // the text does not show where the link leads, and no step of gavel run has this target
		}
		at = path.Join(at, part)
	}
	if within(at, "..") || !strings.HasPrefix(at+"/", d.job.dir) {
		return ""
	}
	short, _ := filepath.Rel(from, at) // both lie in the commit
	return filepath.ToSlash(short)
}

// addOutputs adds the outputs of a needed job that lie in the job's directory.
func (d *derivation) addOutputs(need *commitJob, result *build.Manifest) {
	for _, o := range result.Outputs {
		var seen bool
		if o.Path, seen = d.job.Sees(need.Job, o.Path); seen && o.Type == build.OutputDir {
			d.addDir(o.Path)
		} else if seen {
			d.add(fileOf(o))
		}
	}
}

func (d *derivation) add(f lineage.File) {
	d.files[f.Path] = f
	d.addDir(path.Dir(f.Path))
}

func (d *derivation) addDir(dir string) {
	for ; !d.dirs[dir]; dir = path.Dir(dir) {
		d.dirs[dir] = true
		delete(d.files, dir)
	}
}

// isEmptyInStep reports whether a directory of the step may be added as an empty one: the job has no file there or above it.
func (d *derivation) isEmptyInStep(dir string) bool {
	for above := dir; above != "."; above = path.Dir(above) {
		if d.files[above].Path != "" {
			return false
		}
	}
	return !inGit(dir) && !d.filled.filledDirs()[dir]
}

// filledDirs returns the directories of the step that have a file, at any depth.
func (s *jobStep) filledDirs() map[string]bool {
	if s.filled == nil {
		s.filled = map[string]bool{}
		for name := range s.files {
			for dir := path.Dir(name); dir != "." && !s.filled[dir]; dir = path.Dir(dir) {
				s.filled[dir] = true
			}
		}
	}
	return s.filled
}

// addGit adds the small .git of the job's directory, and those of its submodules.
func (d *derivation) addGit(c *Checkout) error {
	u := &upload{sizes: map[string]int64{}}
	for name, f := range d.files {
		u.sizes[name] = f.SizeBytes + int64(len(f.Target))
	}
	for dir := range d.dirs {
		u.sizes[dir] = 0
		if own := path.Join(dir, ".git"); !c.ignored(d.job.dir, own+"/HEAD", d.release != "") {
			u.sizes[own] = 0 // it counts only if dir is a repository
		}
	}
	if d.filled.files[".git/HEAD"].SHA256 == c.head() { // a step of another commit says nothing about this commit's tags
		u.git = map[string]lineage.Sum{}
		for name, f := range d.filled.files {
			if inGit(name) {
				u.git[name] = f.SHA256
			}
		}
	}
	git, err := c.deriveGit(d.job.dir, u)
	if err != nil {
		return fmt.Errorf("the .git of job %s cannot be made from the clone: %w", quoted(d.job.Name), err)
	}
	d.git = git
	for name, digest := range git.files {
		d.add(lineage.File{Path: name, Digest: digest})
	}
	return nil
}

// encodeInputs stores the directories of the inputs, and returns the digest of the top one.
func (d *derivation) encodeInputs() lineage.Digest {
	listings := map[string]*lineage.Directory{}
	for dir := range d.dirs {
		listings[dir] = new(lineage.Directory)
	}
	for name, f := range d.files {
		f.Path = path.Base(name)
		above := listings[path.Dir(name)]
		above.Files = append(above.Files, f)
	}
	longestFirst := func(a, b string) int { return strings.Count(b, "/") - strings.Count(a, "/") }
	for _, dir := range slices.SortedFunc(maps.Keys(d.dirs), longestFirst) {
		if dir != "." {
			above := listings[path.Dir(dir)]
			above.Directories = append(above.Directories, lineage.File{Path: path.Base(dir), Digest: d.store(listings[dir])})
		}
	}
	return d.store(listings["."])
}

func (d *derivation) store(listing *lineage.Directory) lineage.Digest {
	raw := listing.Encode()
	d.blobs.Add(raw)
	return lineage.DigestOf(raw)
}
