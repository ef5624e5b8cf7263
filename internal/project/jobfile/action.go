package jobfile

import (
	"fmt"
	"path"
	"strings"

	"gavel/internal/base/packagelocks"
	"gavel/internal/proof/lineage"
)

// This file has the parts of a job that decide its action. gavel run, gavel release and the checks all read them here.

// NewestRecipe is the newest version of the rules that turn the jobs of a release into actions.
const NewestRecipe = 3

// NoImage is the image of a job that runs with the workers' own tools.
const NoImage = "host"

// ReleaseSalt returns the salt that makes the action of a release's job unique to its tag and commit.
func ReleaseSalt(recipe uint8, job, file, commit, tag string) string {
	return fmt.Sprintf("gavel release %d: job %s of %s, commit %s, tag %s", recipe, job, file, commit, tag)
}

// Results are the fields of an action that say which files it returns. See action.Action for their meaning.
type Results struct {
	Outputs, Reports []string
	Test, Annexed    bool
}

// DeclareResults returns the Results of a job with these outputs and reports. A job without outputs is a test, and the
// action of a test lists the reports as its outputs.
func DeclareResults(outputs, reports []string) Results {
	switch {
	case len(outputs) == 0:
		return Results{Outputs: reports, Test: true, Annexed: true}
	case len(reports) == 0:
		return Results{Outputs: outputs}
	}
	return Results{Outputs: outputs, Reports: reports, Annexed: true}
}

// Image returns the job's image as the file names it, or NoImage.
func (j *Job) Image() string { return append(j.values("image"), NoImage)[0] }

// Variables returns the variables that the job sets.
func (j *Job) Variables() map[string]string {
	all := map[string]string{}
	for _, pair := range j.values("env") {
		name, value, _ := strings.Cut(pair, "=")
		all[name] = value
	}
	return all
}

// Limits returns the fields with which the job limits what it can read, as words of lineage.LimitsVariable, or nil.
func (j *Job) Limits() (limits []string) {
	if j.NoGit {
		limits = append(limits, lineage.LimitGit)
	}
	if j.Inputs != nil {
		limits = append(limits, lineage.LimitInputs)
	}
	return limits
}

// Locks returns the clean paths of the lock files that the job names.
func (j *Job) Locks() []string {
	locks := j.values("lock")
	for i := range locks {
		locks[i] = path.Clean(locks[i])
	}
	return locks
}

// Downloads returns the files that the job fetches. It omits those that gavel run refuses.
func (j *Job) Downloads() (all []packagelocks.Download) {
	for _, text := range j.values("fetch") {
		if d, err := packagelocks.ParseDownload(text); err == nil {
			all = append(all, d)
		}
	}
	return all
}
