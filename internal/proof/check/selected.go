package check

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lockfile"
	"gavel/internal/base/plural"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// A limited job has inputs or git = false, and its result may serve later commits too. Its gavel.toml need not be among
// its files. So the commit's gavel.toml decides which files and which command such a step must have had.

// given is what a submitted step got from a directory of a commit.
type given struct {
	recipe *lineage.Recipe
	dir    string          // in the commit; it is empty or ends in a slash
	files  map[string]bool // by their paths in dir; false for a download
}

// givenTo returns what the step of a tree got, if its inputs come from dir.
func (c *Checkout) givenTo(t *tree, dir string) given {
	g := given{recipe: t.recipe, dir: dir, files: map[string]bool{}}
	for _, in := range t.inputs {
		if name, ok := in.sourcePath(); ok {
			g.files[name] = !c.isDownload(dir+name, t.packages[in.sum])
		}
	}
	return g
}

// isDownload reports whether an input at a path of the commit is a download. listed says that the action has its digest among its
// packages. That is only the requester's word, so it does not count for a file of the commit.
func (c *Checkout) isDownload(name string, listed bool) bool {
	_, committed := c.files[name]
	return listed && !committed
}

// pinned reports whether the step had a file that changes with each job of the commit. Its command needs no comparison
// then, because a step of another commit fails by that file.
func (g given) pinned() bool { return g.files[".git/HEAD"] || g.files[jobsName] }

// pins is like pinned, for one job. A gavel.toml in the job's directory counts only if it is the one that defines the job.
func (g given) pins(j *commitJob) bool {
	return g.files[".git/HEAD"] || g.files[jobsName] && j.definedInDir
}

// jobsFor returns the jobs that decide about a step's files: those whose command it ran, and the limited jobs that have
// one of its outputs.
func (c *Checkout) jobsFor(r *lineage.Recipe) []*commitJob {
	return slices.DeleteFunc(slices.Clone(c.commitJobs), func(j *commitJob) bool {
		shares := func(output string) bool { return slices.Contains(j.outputs, path.Clean(output)) }
		return !j.ran(r) && (!j.limited || !slices.ContainsFunc(r.Outputs, shares))
	})
}

// jobsIn returns those of the jobs that decide about a step, and lie in its directory.
func (c *Checkout) jobsIn(g given) []*commitJob {
	return slices.DeleteFunc(c.jobsFor(g.recipe), func(j *commitJob) bool { return j.dir != g.dir })
}

// unlikeJobs returns why a step is not what one of the jobs in its directory would run at this commit, as the end of a
// sentence about the step. It returns "" if the step is like one of them, or if it is no job's step.
func (c *Checkout) unlikeJobs(g given) (why string) {
	jobs := c.jobsIn(g)
	if len(jobs) == 0 && g.recipe.Limits() == nil {
		return ""
	}
	lacking := c.lacking(g.dir, func(name string) bool { _, has := g.files[name]; return has })
	if len(jobs) == 0 && (len(lacking) > 0 || !g.pinned()) {
		return "ran as a job with inputs or git = false, but no job of the commit has its command and outputs"
	}
	for _, j := range jobs {
		if why = c.unlikeJob(j, g, lacking); why == "" {
			break
		}
	}
	return why
}

// unlikeJob compares a step with a job. lacking lists the files of the job's directory that the step did not have. The
// whole directory is as good as the job's inputs, because a release gives a job all of it.
func (c *Checkout) unlikeJob(j *commitJob, g given, lacking []string) string {
	job := "job " + quoted(j.name) + " of the commit"
	whole, marked := len(lacking) == 0, g.recipe.Limits() != nil
	if whole && (g.pins(j) || !j.limited && !marked) {
		return ""
	}
	if g.recipe.LacksCommand() {
		return "has an output of " + job + ", but its command is withheld, so it cannot be compared with that job's"
	}
	if !j.ran(g.recipe) || !j.ranNoMore(g.recipe) {
		return "has an output of " + job + ", but that job has another command or other outputs"
	}
	if g.recipe.LacksCommit() && !j.noGit {
		return "ran with git = false, but " + job + " gets the commit"
	}
	missing := slices.DeleteFunc(slices.Clone(lacking), func(name string) bool { return !j.inputs.Has(name) && !slices.Contains(j.locks, name) })
	if len(missing) > 0 {
		return fmt.Sprintf("lacks %s that %s reads: %s", plural.Count(len(missing), "file"), job, j.firstFew(missing))
	}
	extra := slices.DeleteFunc(slices.Sorted(maps.Keys(g.files)), func(name string) bool { return !g.files[name] || c.mayRead(j, name) })
	if len(extra) > 0 && (marked || !whole) {
		return fmt.Sprintf("had %s that %s does not read: %s", plural.Count(len(extra), "file"), job, j.firstFew(extra))
	}
	for _, pair := range j.env {
		name, value, _ := strings.Cut(pair, "=")
		if !hasValue(g.recipe, name, value) {
			return fmt.Sprintf("did not have the value that %s gives the variable %s", job, quoted(name))
		}
	}
	return ""
}

// namesPackages reports whether a part of an action is one that gavel adds for its packages.
func namesPackages(r *lineage.Recipe, text string) bool {
	return r.Beside && strings.Contains(text, "/"+attest.DependenciesDir+"/")
}

// ranNoMore reports whether nothing stands before the job's command in an action that ran it, except for the copy of packages.
func (j *commitJob) ranNoMore(r *lineage.Recipe) bool {
	before, _ := j.beforeCommand(r)
	return len(before) == 0 || namesPackages(r, strings.Join(before, " "))
}

// hasValue reports whether an action's variable has a value. Gavel appends its packages to a list such as PYTHONPATH.
func hasValue(r *lineage.Recipe, name, value string) bool {
	return slices.ContainsFunc(r.Env, func(v attest.EnvVar) bool {
		rest, begins := strings.CutPrefix(v.Value, value)
		return v.Name == name && begins && (rest == "" || namesPackages(r, rest))
	})
}

// mayRead reports whether gavel run may give the job a file at this path. The files in a .git are checked elsewhere.
func (c *Checkout) mayRead(j *commitJob, name string) bool {
	needed := func(n need) bool { return strings.HasPrefix(name+"/", n.seen+"/") }
	if inGit(name) || slices.ContainsFunc(j.needs, needed) {
		return true
	}
	selected := j.inputs.Has(name) || slices.Contains(j.locks, name) || lockfile.Is(name)
	return selected && !c.ignored(j.dir, name)
}

// unseenSubmodule returns a submodule that a limited job of a step may read, and that the clone has not checked out. It
// returns "" if there is none.
func (c *Checkout) unseenSubmodule(g given) string {
	if g.files[".git/HEAD"] { // it names the submodules' commits
		return ""
	}
	for _, j := range c.jobsIn(g) {
		for _, submodule := range c.unfetched {
			if name, below := strings.CutPrefix(submodule, j.dir); below && j.limited && j.inputs.MayHaveBelow(name) && !c.ignored(j.dir, name+"/file") {
				return submodule
			}
		}
	}
	return ""
}

func (j *commitJob) firstFew(names []string) string {
	var paths []string
	for _, name := range names {
		paths = append(paths, quoted(j.dir+name))
	}
	return joinFirstFew(paths, ", ")
}

// jobDir returns the directory of the job whose step a tree has, if a limited job decides about that step. votes counts
// the inputs that match below a directory, and no directory has more than `most`.
//
// A job whose command ran wins with fewer votes too, because the commit may have kept the step's old sources elsewhere.
func (c *Checkout) jobDir(t *tree, votes func(dir string) int, most int) (dir string, found bool) {
	if t.recipe == nil {
		return "", false
	}
	jobs := c.jobsFor(t.recipe)
	if !slices.ContainsFunc(jobs, func(j *commitJob) bool { return j.limited }) {
		return "", false
	}
	best := -1
	for _, j := range jobs {
		g := c.givenTo(t, j.dir)
		if votes(j.dir) < most && (!j.ran(t.recipe) || g.pins(j)) {
			continue
		}
		merit := 2 * votes(j.dir)
		if c.unlikeJobs(g) == "" {
			merit++
		}
		if merit > best {
			dir, best = j.dir, merit
		}
	}
	return dir, best >= 0
}

// Outdated reports whether a job of the commit decides about a step, and would get other files than the step had.
func (c *Checkout) Outdated(r *lineage.Recipe, inputs []lineage.File) bool {
	jobs := c.jobsFor(r)
	if len(jobs) == 0 {
		return r.Limits() != nil
	}
	downloads := map[lineage.Sum]bool{}
	for _, p := range r.Packages {
		downloads[p.Digest.SHA256] = true
	}
	return !slices.ContainsFunc(jobs, func(j *commitJob) bool {
		files := map[string]bool{}
		for _, f := range inputs {
			if name, ok := lineage.SourcePath(r.Beside, f.Path); ok {
				files[name] = !c.isDownload(j.dir+name, downloads[f.SHA256])
			}
		}
		return c.unlikeJobs(given{recipe: r, dir: j.dir, files: files}) == ""
	})
}
