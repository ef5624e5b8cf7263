package jobfile

import (
	"slices"

	"gavel/internal/base/pipefail"
)

// PipefailRecipe is the first version of the recipe in which a job fails if a part of a pipeline fails.
const PipefailRecipe = 3

// GuardedCommand returns the command that a build runs for the job. It differs from Command if that has a pipeline. If a
// pipeline cannot be guarded, GuardedCommand returns Command and an error.
func (j *Job) GuardedCommand() ([]string, error) {
	command, err := pipefail.Guard(j.Command)
	if err != nil {
		return command, j.Wrong("has a pipeline whose failure would be lost: %v", err)
	}
	return command, nil
}

// CheckPipelines returns an error if one of the jobs has a pipeline that cannot be guarded, or whose failures the
// release's recipe would lose. r may be nil. The error ends with its cure.
func (r *Release) CheckPipelines(jobs []*Job) error {
	old := r != nil && r.Recipe != 0 && r.Recipe < PipefailRecipe
	for _, j := range jobs {
		guarded, err := j.GuardedCommand()
		if err != nil {
			return err
		}
		if old && !slices.Equal(guarded, j.Command) {
			return j.Wrong("has a pipeline, and recipe %d passes a pipeline in which a part fails. Put this line into [release], in place of the old one:\n  recipe = %d", r.Recipe, PipefailRecipe)
		}
	}
	return nil
}
