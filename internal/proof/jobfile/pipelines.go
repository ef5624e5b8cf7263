package jobfile

import (
	"slices"

	"gavel/internal/base/pipefail"
)

// PipefailRecipe is the first version of the recipe in which a job fails if a part of a pipeline fails.
const PipefailRecipe = 3

// GuardedCommand returns the command that a build runs for the job. It differs from Command if that has a pipeline.
func (j *Job) GuardedCommand() []string { return pipefail.Guard(j.Command) }

// CheckPipelines returns an error if one of the jobs has a pipeline whose failures the release's recipe would lose. r may
// be nil. The error ends with the line that cures it.
func (r *Release) CheckPipelines(jobs []*Job) error {
	if r == nil || r.Recipe == 0 || r.Recipe >= PipefailRecipe {
		return nil
	}
	for _, j := range jobs {
		if !slices.Equal(j.GuardedCommand(), j.Command) {
			return j.Wrong("has a pipeline, and recipe %d passes a pipeline in which a part fails. Put this line into [release], in place of the old one:\n  recipe = %d", r.Recipe, PipefailRecipe)
		}
	}
	return nil
}
