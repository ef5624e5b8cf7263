package connect

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/kballard/go-shellquote"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
	"gavel/internal/display/words"
	"gavel/internal/ociimage"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
)

// Help is the paragraph about the arguments in a command's manual.
const Help = `BUILD is a build's id, or at least its first 8 digits. JOB is a job of gavel.toml,
as gavel run prints it. It stands for that job's last build in this checkout,
also while gavel run still waits for that build.`

// listedJobs limits how many job names an error message lists.
const listedJobs = 30

var (
	idForm    = lazyregexp.New(`^[0-9a-fA-F]{8,64}$`)
	hexDigits = lazyregexp.New(`^[0-9a-fA-F]+$`)
)

// BuildFinder is the part of a client.Farm that finds builds.
type BuildFinder interface {
	Cluster() [32]byte
	Build(ctx context.Context, digits string) ([32]byte, error)
	Again() string
}

// FoundBuild is the build that an argument refers to. If the argument was a build's id, only Build is set.
type FoundBuild struct {
	jobrun.Last
	Job string
}

// ID returns the build's whole id.
func (f FoundBuild) ID() string { return hex.EncodeToString(f.Build[:]) }

// ProjectTop returns the top directory of the project that contains the working directory. Outside a project it returns ".".
func ProjectTop() string {
	if file, err := jobfile.Find("."); err == nil {
		return jobfile.Top(file)
	}
	return "."
}

// load returns the gavel.toml file and the jobs of the project that contains the working directory. file is empty
// outside a project.
func load() (file string, jobs []*jobfile.Job, err error) {
	if file, err = jobfile.Find("."); err != nil {
		return "", nil, err
	}
	jobs, _, err = jobfile.Load(file, ociimage.Source)
	return file, jobs, err
}

func namesOf(jobs []*jobfile.Job) (names []string) {
	for _, j := range jobs {
		names = append(names, j.Name)
	}
	return names
}

// ProjectJobs returns the names of the project's jobs. It returns none outside a project, or if gavel.toml has a mistake.
func ProjectJobs() []string {
	_, jobs, _ := load()
	return namesOf(jobs)
}

// OneBuild returns the single build that an argument refers to. The name of a job matrix is accepted if only one of its jobs
// has run.
func OneBuild(ctx context.Context, farm BuildFinder, name string) (FoundBuild, error) {
	all, err := AllBuilds(ctx, farm, name)
	if err != nil {
		return FoundBuild{}, err
	}
	if len(all) == 1 {
		return all[0], nil
	}
	var jobs []string
	for _, found := range all {
		jobs = append(jobs, found.Job)
	}
	return FoundBuild{}, refuse("%s stands for %s: name %s", name, words.Count(len(jobs), "job"), choice(jobs))
}

// AllBuilds returns the builds that an argument refers to. For the name of a job matrix, these are the last builds of its
// jobs that have run.
func AllBuilds(ctx context.Context, farm BuildFinder, name string) ([]FoundBuild, error) {
	if !idForm.MatchString(name) {
		return ofJobs(ctx, farm, name)
	}
	id, notBuild := farm.Build(ctx, name)
	byID := []FoundBuild{{Last: jobrun.Last{Build: id}}}
	if len(name) == hex.EncodedLen(len(id)) {
		return byID, notBuild
	}
	if notBuild != nil && cli.StatusOf(notBuild) != client.ExitUsage { // the farm has not answered
		return nil, notBuild
	}
	byJob, notJob := ofJobs(ctx, farm, name)
	switch {
	case notBuild == nil && notJob == nil && (len(byJob) > 1 || byJob[0].Build != id):
		// Anybody can choose the first digits of a build's id, so an id must not hide a job.
		return nil, refuse("%s is both a job and the beginning of a build's id. For the job, give %s. For the other build, give %x", name, byJob[0].ID(), id)
	case notJob == nil:
		return byJob, nil
	case notBuild == nil:
		return byID, nil
	case slices.Contains(ProjectJobs(), name):
		return nil, notJob
	}
	return nil, notBuild
}

// ofJobs returns the last builds of the jobs that a name stands for.
func ofJobs(ctx context.Context, farm BuildFinder, name string) (all []FoundBuild, _ error) {
	file, jobs, unread := load()
	named, unknown := jobfile.Named(jobs, []string{name})
	candidates := namesOf(named)
	if unknown != nil { // the job may be of gavel run --file, or gavel.toml may have changed since the run
		candidates = []string{name}
	}
	builds := jobrun.OpenLast(ctx, ProjectTop(), farm.Cluster())
	for _, job := range candidates {
		if last, found := builds.Read(job); found {
			all = append(all, FoundBuild{last, job})
		}
	}
	notID := ""
	if hexDigits.MatchString(name) {
		notID = fmt.Sprintf(". A build's id has %d to 64 hex digits", client.MinBuildPrefix)
	}
	switch {
	case len(all) > 0:
		return all, nil
	case file == "":
		return nil, refuse("%.100q is not a build id, and there is no %s here that could have such a job. Go to the job's project, or give at least the first %d digits of an id that `gavel status%s` lists",
			name, jobfile.Name, client.MinBuildPrefix, farm.Again())
	case unread != nil:
		return nil, refuse("%.100q is not a build id, and the jobs cannot be read: %w", name, unread)
	case unknown != nil:
		return nil, refuse("%s has no job %.100q: name %s%s", file, name, choice(namesOf(jobs)), notID)
	}
	return nil, refuse("job %s has no build on this farm from this checkout yet: `gavel run %s%s` starts one", name, shellquote.Join(name), farm.Again())
}

func choice(jobs []string) string {
	if len(jobs) > listedJobs {
		jobs = append(jobs[:listedJobs:listedJobs], "another job of `gavel run --list`")
	}
	return userinput.Choice(jobs)
}

func refuse(format string, args ...any) error { return cli.Refused(fmt.Errorf(format, args...)) }
