package jobfile

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"gavel/cas/tree/ignore"
)

// The fields that limit what a job can read. gavel submit has no such flags, so they are not among a job's Options.
const (
	inputsKey = "inputs"
	gitKey    = "git"
)

// readScope reads the fields inputs and git, from the job's table or else from [defaults].
func (r *reader) readScope(j *Job, table *value) error {
	git, err := r.field(field{gitKey, gitKey, yesOrNo}, table)
	if err != nil {
		return err
	}
	if len(git) > 0 {
		j.NoGit = git[0].Value == "false"
	}
	if table.byKey[inputsKey] == nil && r.defaults.byKey[inputsKey] == nil {
		return nil
	}
	if j.patterns, err = r.field(field{inputsKey, inputsKey, several}, table); err != nil {
		return err
	}
	var lines []string
	for i, p := range j.patterns {
		if err := checkPattern(p, i == 0); err != nil {
			return err
		}
		lines = append(lines, p.Value)
	}
	j.Inputs = ignore.Select(lines)
	return nil
}

func checkPattern(p Option, first bool) error {
	pattern, removes := strings.CutPrefix(p.Value, "!")
	switch {
	case strings.ContainsFunc(pattern, unicode.IsControl):
		return p.Wrong("has a line break or another control character in %.100q: give a list with one string for each pattern", p.Value)
	case slices.Contains(strings.Split(pattern, "/"), ".."):
		return p.Wrong("has %.100q, but a job can read only files below its dir: choose a higher dir", p.Value)
	case path.Clean("/"+pattern) == "/":
		return p.Wrong(`has %.100q, which is no pattern: write "*" for all files`, p.Value)
	case removes && first:
		return p.Wrong(`begins with %.100q, but a pattern with ! only takes away from earlier ones: put "*" before it`, p.Value)
	}
	return nil
}

// Patterns returns the patterns of the job's field inputs, or nil if the job has no such field.
func (j *Job) Patterns() []string {
	if j.Inputs == nil {
		return nil
	}
	all := []string{}
	for _, p := range j.patterns {
		all = append(all, p.Value)
	}
	return all
}

// CheckInputs returns an error if a pattern of the job's inputs matches nothing. files are the paths in the job's Dir
// that an upload can have.
func (j *Job) CheckInputs(files []string) error {
	files = slices.Clip(files)
	for _, need := range j.Needs {
		for _, output := range need.Outputs() {
			if seen, ok := j.Sees(need, output); ok {
				files = append(files, seen, seen+"/") // it may become a file or a directory
			}
		}
	}
	at := j.Inputs.Unmatched(files)
	if at < 0 {
		return nil
	}
	where := "the project"
	if j.Dir != "." {
		where = j.Dir + ", the job's dir"
	}
	p := j.patterns[at]
	return p.Wrong("has %.100q, which matches no file in %s. Files that git or .gavelignore ignores do not count, nor do submodules that are not checked out", p.Value, where)
}
