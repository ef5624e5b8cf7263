package detect

import (
	"fmt"
	"slices"
	"strings"

	"gavel/verify/diff"
)

// Release describes how to make the files that a project publishes. In contrast, Project.Command makes the files that a
// developer needs.
type Release struct {
	Jobs  []Job    `json:"jobs"`
	Tools []Tool   `json:"tools"`           // that these jobs and the project's others run
	Locks []string `json:"locks,omitempty"` // if not empty, they replace the project's
	Notes []string `json:"notes,omitempty"` // what the jobs leave out, or do differently from the project's own files
}

// Job is one job of a release. It inherits the project's environment variables and limits.
type Job struct {
	// Name is the job's name. It is BuildJob if the job replaces the job that runs the project's Command.
	Name    string   `json:"name"`
	Script  string   `json:"script"` // for sh -e
	Outputs []string `json:"outputs"`
	Env     []string `json:"env,omitempty"`
	Needs   []string `json:"needs,omitempty"`
	// Manual says that gavel run skips the job unless it is named, because the job takes long or needs a commit.
	Manual bool `json:"manual,omitempty"`
	// Optional says that a release omits the job unless the maintainer adds it, because only some projects of this kind
	// publish the job's outputs.
	Optional bool `json:"optional,omitempty"`
	// Matrix expands the job into one job for each combination of its values. Each entry of Exclude omits the combinations
	// that begin with its values.
	Matrix  []Variable `json:"matrix,omitempty"`
	Exclude [][]string `json:"exclude,omitempty"`
}

// Variable is one dimension of a job's matrix.
type Variable struct {
	Name   string   `json:"name"`
	Values []string `json:"values"`
}

// BuildJob is the name of the job that runs a project's Command.
const BuildJob = "build"

const (
	packageJob = "package"
	sourceJob  = "source"
	crateJob   = "crate"
)

// tarGzAlike is the command that packs a reproducible .tar.gz, with the same bytes on every machine and day. Without
// -n, gzip may store the time.
const tarGzAlike = diff.SteadyTar + " -I 'gzip -n'"

// setVersion is the shell line that sets $version to the git tag, without the tag's directory and its leading v.
const setVersion = `version=$(basename "${GAVEL_GIT_DESCRIBE:-dev}" | sed s/^v//)`

// lines joins commands into a script, one per line.
func lines(commands ...string) string { return strings.Join(commands, "\n") + "\n" }

// releaseDir returns the name of the directory for a release's files. It avoids the project's own files and outputs.
func (t *tree) releaseDir(p *Project) string {
	names := slices.DeleteFunc([]string{"dist", "packages", "released"}, func(name string) bool {
		return slices.ContainsFunc(p.Outputs, func(out string) bool { return strings.HasPrefix(out+"/", name+"/") })
	})
	return t.freeDir(append(names, "gavel-dist")...)
}

// packDir is the directory in which the steps of binaryJob must put the files for the archive.
const packDir = `"/tmp/pack/$name"`

// binaryJob returns a job whose steps fill packDir, which becomes NAME-VERSION-linux-ARCH.tar.gz in the directory out.
func binaryJob(name, out string, steps ...string) Job {
	out += "/linux"
	if !fileName.MatchString(name) {
		name = "project"
	}
	return Job{Name: packageJob, Outputs: []string{out}, Script: lines(slices.Concat(
		[]string{setVersion, "name=" + name + "-$version-linux-$(uname -m)", "mkdir -p " + packDir + " " + out},
		steps,
		[]string{packLine(out)},
	)...)}
}

func packLine(out string) string {
	return fmt.Sprintf(`%s -cf "%s/$name.tar.gz" -C /tmp/pack "$name"`, tarGzAlike, out)
}

// repackLines returns the shell lines that repack the archive in /tmp/made reproducibly, into the directory out. They
// are needed for tools that store the time of the build in their archives.
func repackLines(out string) []string {
	return []string{
		"# That archive has the time of the build, so it is packed again.",
		"mkdir -p /tmp/pack " + out,
		"tar -xf /tmp/made/*.tar.gz -C /tmp/pack",
		"name=$(ls /tmp/pack)",
		packLine(out),
	}
}

// sourceArchiveJob returns a job whose steps write a source archive into out/source.
func sourceArchiveJob(out string, steps ...string) Job {
	return Job{Name: sourceJob, Outputs: []string{out + "/" + sourceJob}, Script: lines(steps...), Manual: true}
}

// documents returns the licence, the README and the changelog, which belong in an archive of programs.
func (t *tree) documents() (names []string) {
	for _, e := range t.list(".") {
		for _, prefix := range []string{"license", "readme", "changelog"} {
			named := strings.HasPrefix(e.Name(), prefix) || strings.HasPrefix(e.Name(), strings.ToUpper(prefix))
			if named && isSafePath(e.Name()) {
				names = append(names, e.Name())
			}
		}
	}
	return names
}

// withTools returns a copy of `have` with the programs in `more` added.
func withTools(have []Tool, more ...string) []Tool {
	all := slices.Clone(have)
	for _, name := range more {
		if !slices.ContainsFunc(all, func(t Tool) bool { return t.Program == name }) {
			all = append(all, tool(name, ""))
		}
	}
	return all
}
