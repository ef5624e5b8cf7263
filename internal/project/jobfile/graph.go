package jobfile

import (
	"path"
	"slices"
	"strings"
)

// link finds the jobs that each job needs, and checks that all of them can run in one project.
func link(jobs []*Job) error {
	for i, j := range jobs {
		if slices.ContainsFunc(jobs[:i], func(other *Job) bool { return other.Name == j.Name }) {
			return j.Wrong("has two combinations with the name %s", j.Name)
		}
		if err := j.findNeeds(jobs); err != nil {
			return err
		}
	}
	done := map[*Job]bool{}
	for _, j := range jobs {
		if err := checkCycles(j, nil, done); err != nil {
			return err
		}
	}
	return checkPaths(jobs)
}

func (j *Job) findNeeds(jobs []*Job) error {
	known := map[*Job]bool{}
	for _, o := range j.needs {
		found, err := named(jobs, o.Value)
		if err != nil {
			return o.Wrong("is wrong: %v", err)
		}
		for _, need := range found {
			if known[need] {
				continue
			}
			outputs := need.Outputs()
			if len(outputs) > 0 && !slices.ContainsFunc(outputs, func(p string) bool { _, ok := j.Sees(need, p); return ok }) {
				return o.Wrong("names %s, which has no output inside %s, the job's dir", need.Name, j.Dir)
			}
			known[need], j.Needs = true, append(j.Needs, need)
		}
	}
	return nil
}

// checkCycles returns an error if the dependencies of j form a cycle. way lists the names of the jobs on the path to j.
func checkCycles(j *Job, way []string, done map[*Job]bool) error {
	if done[j] {
		return nil
	}
	if at := slices.Index(way, j.Name); at >= 0 {
		return j.needs[0].Wrong("creates a cycle: %s needs %s", strings.Join(way[at:], " needs "), j.Name)
	}
	for _, need := range j.Needs {
		if err := checkCycles(need, append(way, j.Name), done); err != nil {
			return err
		}
	}
	done[j] = true
	return nil
}

// checkPaths refuses results that would overwrite each other, or the project itself.
func checkPaths(jobs []*Job) error {
	type result struct {
		job *Job
		Option
		key string // its path in the project; those of results inside it sort right after it
	}
	var all []result
	for _, j := range jobs {
		for _, o := range j.Options {
			if f, _ := fieldOf(o.Flag); f.shape != paths {
				continue
			}
			p := path.Join(j.Dir, o.Value)
			if o.Value == "." || p == Name || p == aside+"/"+Name {
				return o.Wrong("must not be %s: name the files or directories that the command writes", o.Value)
			}
			all = append(all, result{j, o, strings.ReplaceAll(p+"/", "/", "\x00")})
		}
	}
	slices.SortStableFunc(all, func(a, b result) int { return strings.Compare(a.key, b.key) })
	for i := 1; i < len(all); i++ {
		a, b := all[i-1], all[i]
		switch {
		case !strings.HasPrefix(b.key, a.key):
		case a.job != b.job && a.job.at == b.job.at:
			return b.Wrong("has %s for both %s and %s: put each variable of the matrix into the path, as {matrix.NAME}", a.Value, a.job.Name, b.job.Name)
		default:
			return b.Wrong("has %s, which overlaps %s of job %s in line %d: each result needs a path of its own", b.Value, a.Value, a.job.Name, a.line)
		}
	}
	return nil
}
