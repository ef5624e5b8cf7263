//go:build !js

package check

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/project/jobfile"
)

// The reader's commit says which job has made a file. The evidence never chooses that.

// commitJob is a job of a file of jobs in the commit.
type commitJob struct {
	*jobfile.Job
	file string // the path of that file
	dir  string // in the commit; it is empty or ends in a slash
}

// claim says that a job has made the file.
type claim struct {
	*commitJob
	output  string // the file's path in the job's directory; empty for a test's result, or if no output has the file's bytes
	renamed bool   // the reader's path does not tell that path
}

// shown returns the claim's output for a message.
func (c claim) shown() string {
	if c.output == "" {
		return "its result"
	}
	return quoted(c.dir + c.output)
}

// jobBook has the jobs of a commit.
type jobBook struct {
	*Checkout
	files    map[string][]*commitJob // by path; nil for a file that cannot be read
	jobs     map[*jobfile.Job]*commitJob
	derived  map[string]*derivation // the cache of derive
	contents map[string][]byte      // the cache of directoryOf, by path in the commit
}

func newJobBook(c *Checkout) *jobBook {
	return &jobBook{Checkout: c, files: map[string][]*commitJob{}, jobs: map[*jobfile.Job]*commitJob{}, derived: map[string]*derivation{}, contents: map[string][]byte{}}
}

// projectOf returns the directory to which the paths in a file of jobs are relative. It is empty or ends in a slash.
func projectOf(file string) string {
	dir, _ := path.Split(file)
	if path.Base(dir) == ".ci" {
		return strings.TrimSuffix(dir, ".ci/")
	}
	return dir
}

// jobsOf returns the jobs of the commit's files with these paths.
func (b *jobBook) jobsOf(files ...string) (all []*commitJob) {
	for _, file := range files {
		if _, known := b.files[file]; !known {
			jobs, _ := jobfile.Read(b.read(file)) // whyUnknown reports a gavel.toml that cannot be read
			b.files[file] = nil
			for _, j := range jobs {
				b.jobs[j] = &commitJob{j, file, strings.TrimPrefix(path.Join(projectOf(file), j.Dir)+"/", "./")}
				b.files[file] = append(b.files[file], b.jobs[j])
			}
		}
		all = append(all, b.files[file]...)
	}
	return all
}

// jobFiles returns the gavel.toml files of the projects around the file and around the reader's directory, and the
// other TOML files beside them, which gavel run -f may have read. If there is no such project, every gavel.toml counts.
func (b *jobBook) jobFiles(file location) (usual, others []string) {
	var elsewhere []string
	for _, name := range slices.Sorted(maps.Keys(b.Checkout.files)) {
		project := projectOf(name)
		near := strings.HasPrefix(b.dir, project) || strings.HasPrefix(file.inCommit, project) || strings.HasPrefix(file.resolved, project)
		switch {
		case path.Ext(name) != ".toml":
		case path.Base(name) != jobsName && near:
			others = append(others, name)
		case path.Base(name) == jobsName && near:
			usual = append(usual, name)
		case path.Base(name) == jobsName:
			elsewhere = append(elsewhere, name)
		}
	}
	if usual == nil {
		usual = elsewhere
	}
	return usual, others
}

// whyUnknown returns a sentence if a gavel.toml may have a job for the file, but cannot be read. Otherwise it returns "".
func (b *jobBook) whyUnknown(file location) string {
	if file.ofBazel != "" {
		return ""
	}
	usual, _ := b.jobFiles(file)
	for _, name := range usual {
		if b.jobsOf(name) == nil {
			return fmt.Sprintf("this gavel cannot read %s of the commit, so it does not know whether a job makes the file. A newer gavel may read it", quoted(name))
		}
	}
	return ""
}

// claimsFor returns the job that the commit names for a file, or nil. `named` is the value of --job. madeAt lists the
// paths at which the evidence has the file's bytes. They count only if the reader has renamed the file, and the result
// then has each job that declares one of them.
func (b *jobBook) claimsFor(file location, named string, madeAt []string) (claims []claim, _ error) {
	finders := []func([]*commitJob) []claim{file.byPath, location{inCommit: file.resolved}.byPath, file.byName}
	if file.ofBazel != "" && named == "" { // only a job's own path outranks Bazel
		finders, madeAt = finders[:1], nil
	}
	usual, others := b.jobFiles(file)
	groups := [][]*commitJob{b.jobsOf(usual...), b.jobsOf(others...)}
	if named != "" {
		chosen, err := b.jobsNamed(named, groups[0])
		if err != nil {
			return nil, err
		}
		groups = [][]*commitJob{chosen}
	}
	for _, find := range finders {
		for _, jobs := range groups {
			if found := find(jobs); len(found) > 1 {
				return nil, ambiguous(found)
			} else if found != nil {
				return found, nil
			}
		}
	}
	for _, jobs := range groups {
		if found := file.byEvidence(jobs, madeAt); found != nil {
			return found, nil
		}
	}
	if named != "" {
		for _, j := range groups[0] { // only the manifest of a job without outputs can pass
			claims = append(claims, claim{commitJob: j})
		}
	}
	return claims, nil
}

// jobsNamed returns the jobs that a value of --job selects: JOB, FILE or FILE:JOB. FILE is relative to the reader's directory.
func (b *jobBook) jobsNamed(named string, jobs []*commitJob) ([]*commitJob, error) {
	name := named
	if file, rest, _ := strings.Cut(named, ":"); path.Ext(file) == ".toml" {
		name, jobs = rest, b.jobsOf(path.Join(b.dir, file))
	}
	jobs = slices.DeleteFunc(jobs, func(j *commitJob) bool { return name != "" && !strings.HasPrefix(j.Name+"/", name+"/") })
	if len(jobs) == 0 {
		return nil, fmt.Errorf("--job %s names no job of commit %.12s: give a job's name, a committed file of jobs such as nightly.toml, or FILE:JOB", quoted(named), b.Commit)
	}
	return jobs, nil
}

func ambiguous(claims []claim) error {
	var names []string
	for _, c := range claims {
		names = append(names, fmt.Sprintf("%s makes %s", quoted(c.Name), quoted(c.dir+c.output)))
	}
	return fmt.Errorf("several jobs make a file of this name: %s. Choose one with --job JOB or --job FILE:JOB, or give the file its path in the clone", joinFirstFew(names, ", "))
}

// makes reports whether a path in the job's directory is one of its outputs, or lies in one.
func (j *commitJob) makes(p string) bool {
	return slices.ContainsFunc(j.Outputs(), func(output string) bool { return within(p, path.Clean(output)) })
}

// outputAt converts a path of the commit to one in the job's directory, and reports whether the job makes that path.
func (j *commitJob) outputAt(inCommit string) (string, bool) {
	output, below := strings.CutPrefix(inCommit, j.dir)
	return output, below && j.makes(output)
}

// byPath returns the jobs that have an output at the file's path in the clone. A link may lead to another of the job's
// own files, which then counts as renamed.
func (f location) byPath(jobs []*commitJob) (found []claim) {
	for _, j := range jobs {
		output, made := j.outputAt(f.inCommit)
		if !made {
			continue
		}
		if linked, own := j.outputAt(f.resolved); own && linked != output {
			found = append(found, claim{commitJob: j, output: linked, renamed: true})
		} else {
			found = append(found, claim{commitJob: j, output: output})
		}
	}
	return found
}

// byName returns the jobs that have an output with the file's name. Of several it keeps those whose paths end most like the file's.
func (f location) byName(jobs []*commitJob) (found []claim) {
	maximum := 1
	for _, j := range jobs {
		for _, output := range j.Outputs() {
			output = path.Clean(output)
			n := commonEnd(j.dir+output, f.path)
			if n > maximum {
				maximum, found = n, nil
			}
			if n == maximum {
				found = append(found, claim{commitJob: j, output: output})
			}
		}
	}
	return found
}

// commonEnd returns how many of the last names of two paths are equal.
func commonEnd(a, b string) (n int) {
	as, bs := strings.Split(a, "/"), strings.Split(b, "/")
	for n < min(len(as), len(bs)) && as[len(as)-1-n] == bs[len(bs)-1-n] {
		n++
	}
	return n
}

// byEvidence returns the jobs that declare one of the paths. Those that the file's own path singles out come first.
func (f location) byEvidence(jobs []*commitJob, madeAt []string) []claim {
	var alike, renamed []claim
	for _, j := range jobs {
		for _, output := range madeAt {
			if !j.makes(output) {
				continue
			}
			if c := (claim{commitJob: j, output: output}); f.singlesOut(c, jobs) {
				alike = append(alike, c)
			} else {
				c.renamed = true
				renamed = append(renamed, c)
			}
		}
	}
	return append(alike, renamed...)
}

// singlesOut reports whether the file's path ends in the claim's whole output, and fits no other job as well.
func (f location) singlesOut(c claim, jobs []*commitJob) bool {
	n := commonEnd(c.dir+c.output, f.path)
	isRival := func(j *commitJob) bool {
		return j != c.commitJob && j.makes(c.output) && commonEnd(j.dir+c.output, f.path) >= n
	}
	return n > strings.Count(c.output, "/") && !slices.ContainsFunc(jobs, isRival)
}
