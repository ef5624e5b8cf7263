package check

import (
	"path"
	"slices"
	"strings"

	"gavel/cas/tree/ignore"
	"gavel/internal/proof/lineage"
)

// commitJob is a job of a gavel.toml of the commit. A proof has no runs and no edges, so only the commit says which
// steps lie below a job.
type commitJob struct {
	name string
	dir  string // in the commit; it is empty or ends in a slash
	// commands has the command that guards the job's pipelines, and the command as typed, which recipes 1 and 2 run.
	commands [][]string
	env      []string          // as NAME=VALUE
	inputs   *ignore.Selection // nil for all files
	noGit    bool              // it has git = false
	limited  bool              // it has inputs or git = false
	locks    []string          // the lock files that it names
	outputs  []string
	needs    []need
	// definedInDir is true if the job's gavel.toml lies in dir.
	definedInDir bool
}

// need is an output that a job gets from another job.
type need struct {
	job      string // that makes it
	declared string // its path in that job
	seen     string // its path in the job that needs it
}

func (n need) declaredAs(output string) bool { return output == n.declared || output == n.seen }

// ran reports whether an action has the job's command and outputs.
func (j *commitJob) ran(r *lineage.Recipe) bool {
	for _, output := range j.outputs {
		if !slices.ContainsFunc(r.Outputs, func(declared string) bool { return lineage.EndsAlike(path.Clean(declared), output) }) {
			return false
		}
	}
	_, found := j.beforeCommand(r)
	return len(j.outputs) > 0 && found
}

// beforeCommand returns the words that stand before the job's command in an action. It returns false if the action does not end with that command.
func (j *commitJob) beforeCommand(r *lineage.Recipe) (before []string, found bool) {
	for _, command := range j.commands {
		at := len(r.Argv) - len(command)
		if at < 0 {
			continue
		}
		own := r.Argv[at:]
		inImage := strings.Contains(command[0], "/") && path.IsAbs(own[0]) && strings.HasSuffix(own[0], "/"+path.Clean(command[0])) // in its working directory
		if (own[0] == command[0] || inImage) && slices.Equal(own[1:], command[1:]) {
			return r.Argv[:at], true
		}
	}
	return nil, false
}

// needsOf returns the outputs that an action needs if it is a job of the commit. Jobs in several directories may have the
// same command and outputs. dir then tells them apart, and with nil they all count.
func (c *Checkout) needsOf(r *lineage.Recipe, dir *string) (needs []need) {
	jobs := slices.DeleteFunc(slices.Clone(c.commitJobs), func(j *commitJob) bool { return !j.ran(r) })
	if dir != nil && len(jobs) > 1 {
		jobs = slices.DeleteFunc(jobs, func(j *commitJob) bool { return j.dir != *dir })
	}
	for _, j := range jobs {
		needs = append(needs, j.needs...)
	}
	return needs
}

// Needs returns the paths at which an action gets the outputs of other jobs, if it is a job of the commit.
func (c *Checkout) Needs(r *lineage.Recipe) (paths []string) {
	for _, n := range c.needsOf(r, nil) {
		paths = append(paths, n.seen)
	}
	return paths
}

// unreadJobsAbove returns the path of a gavel.toml that may define a job in a directory, but cannot be read, or "".
func (c *Checkout) unreadJobsAbove(dir string) string {
	for _, file := range c.unreadJobs {
		if strings.HasPrefix(dir, projectOf(file)) {
			return file
		}
	}
	return ""
}

// projectOf returns the directory to which the paths in a gavel.toml are relative. It is empty or ends in a slash.
func projectOf(file string) string {
	dir, _ := path.Split(file)
	if path.Base(dir) == ".ci" {
		return strings.TrimSuffix(dir, ".ci/")
	}
	return dir
}
