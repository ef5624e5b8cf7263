//go:build !js

package check

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/jobfile"
)

// readJobs reads the jobs of each gavel.toml of the commit.
func (c *Checkout) readJobs() {
	for _, file := range slices.Sorted(maps.Keys(c.files)) {
		if path.Base(file) != jobsName || c.files[file].target != "" {
			continue
		}
		raw := c.read(file)
		jobs, err := jobfile.Read(raw)
		if err != nil && (raw == nil || bytes.Contains(raw, []byte("needs")) || bytes.Contains(raw, []byte("inputs"))) {
			c.unreadJobs = append(c.unreadJobs, file)
		}
		for _, j := range jobs {
			c.commitJobs = append(c.commitJobs, commitJobOf(j, projectOf(file)))
		}
	}
}

func commitJobOf(j *jobfile.Job, project string) *commitJob {
	out := &commitJob{name: j.Name, dir: strings.TrimPrefix(path.Join(project, j.Dir)+"/", "./"), inputs: j.Inputs}
	guarded, _ := j.GuardedCommand() // an older gavel has run such a job as typed
	out.commands = [][]string{guarded, j.Command}
	out.definedInDir = path.Clean(j.Dir) == "."
	out.noGit = j.NoGit
	out.limited = j.Inputs != nil || j.NoGit
	for _, o := range j.Options {
		switch o.Flag {
		case "env":
			out.env = append(out.env, o.Value)
		case "lock":
			out.locks = append(out.locks, path.Clean(o.Value))
		}
	}
	for _, output := range j.Outputs() {
		out.outputs = append(out.outputs, path.Clean(output))
	}
	for _, needed := range j.Needs {
		for _, output := range needed.Outputs() {
			if seen, ok := j.Sees(needed, output); ok {
				out.needs = append(out.needs, need{job: needed.Name, declared: path.Clean(output), seen: seen})
			}
		}
	}
	return out
}
