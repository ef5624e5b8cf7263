package detect

import (
	"slices"
	"strings"

	"gavel/internal/project/jobfile"
)

// This file turns a project, as Look has detected it, into the jobs of a gavel.toml. gavel init writes these jobs, and
// gavel rebuild runs them for a tag that has no such file.

// DraftJobs returns the jobs of a project, and the names of those whose outputs it publishes. image may be "".
func DraftJobs(p *Project, image string) (jobs []*jobfile.Draft, released []string) {
	jobs, released = draftJobs(p.atTop(), image)
	for _, j := range jobs {
		j.OwnVersion = p.OwnVersion && slices.Contains(released, j.Name)
		j.Name, j.Needs = p.JobName(j.Name), p.jobNames(j.Needs)
	}
	return jobs, p.jobNames(released)
}

func (p *Project) jobNames(jobs []string) (names []string) {
	for _, job := range jobs {
		names = append(names, p.JobName(job))
	}
	return names
}

func draftJobs(p *Project, image string) (jobs []*jobfile.Draft, released []string) {
	shared := sharedOptions(p, image)
	build := &jobfile.Draft{Name: BuildJob, Command: p.Command, Options: with(shared, "output", p.Outputs), NoGit: p.Commitless}
	jobs = []*jobfile.Draft{build}
	if p.Test != nil {
		jobs = append(jobs, testJob(p, shared))
	}
	if p.Unpublished { // the tests build what they need
		return jobs[len(jobs)-1:], nil
	}
	if p.Release == nil {
		return jobs, []string{build.Name}
	}
	shared = withLocks(shared, p.Release.Locks)
	for _, j := range p.Release.Jobs {
		if !j.Optional {
			released = append(released, j.Name)
		}
		if j.Name == build.Name {
			*build = *draftOf(j, shared)
		} else {
			jobs = append(jobs, draftOf(j, shared))
		}
	}
	if p.buildless && !slices.ContainsFunc(jobs, func(j *jobfile.Draft) bool { return len(j.Needs) > 0 }) {
		jobs = jobs[1:]
	}
	return jobs, released
}

// TestJob is the name of the job that runs a project's tests.
const TestJob = "test"

func testJob(p *Project, shared []jobfile.Option) *jobfile.Draft {
	reports := slices.DeleteFunc(slices.Clone(p.Test.Reports), func(report string) bool {
		return slices.ContainsFunc(p.Outputs, func(out string) bool { return strings.HasPrefix(report+"/", out+"/") })
	})
	options := with(withLocks(shared, p.Test.Locks), "report", reports)
	return &jobfile.Draft{Name: TestJob, Command: p.Test.Command, Options: options, NoGit: p.Test.Commitless}
}

// withLocks returns the options with other lock files, unless `locks` is empty.
func withLocks(options []jobfile.Option, locks []string) []jobfile.Option {
	if len(locks) == 0 {
		return options
	}
	return with(slices.DeleteFunc(slices.Clone(options), func(o jobfile.Option) bool { return o.Flag == "lock" }), "lock", locks)
}

// sharedOptions returns the flags of the gavel submit command for the project, except --output.
func sharedOptions(p *Project, image string) (options []jobfile.Option) {
	for args := p.Submit(".", image); strings.HasPrefix(args[0], "--"); args = args[2:] { // each flag has a value, and the directory follows
		if args[0] != "--output" {
			options = append(options, jobfile.Option{Flag: args[0][len("--"):], Value: args[1]})
		}
	}
	return options
}

func with(options []jobfile.Option, flag string, values []string) []jobfile.Option {
	options = slices.Clone(options)
	for _, value := range values {
		options = append(options, jobfile.Option{Flag: flag, Value: value})
	}
	return options
}

func draftOf(j Job, shared []jobfile.Option) *jobfile.Draft {
	d := &jobfile.Draft{
		Name: j.Name, Command: []string{"sh", "-ec", j.Script}, Options: with(with(shared, "env", j.Env), "output", j.Outputs),
		Needs: j.Needs, Manual: j.Manual, Exclude: j.Exclude,
	}
	for _, v := range j.Matrix {
		d.Variables = append(d.Variables, v.Name)
		d.Values = append(d.Values, v.Values)
	}
	return d
}
