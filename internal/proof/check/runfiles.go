package check

import (
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// A program's runfiles are sources, outputs of the farm and outputs of local commands, and their paths do not tell which. So a runfile
// must equal a source, a step's output or a pin, as any other input must.

// runfilesDir ends the name of a program's directory of runfiles.
const runfilesDir = ".runfiles/"

// splitRunfile returns the name of a runfile's repository, and the runfile's path in that repository. A manifest has no such path.
func splitRunfile(input string) (repository, name string) {
	_, inRunfiles, _ := strings.Cut(input, runfilesDir)
	repository, name, _ = strings.Cut(inRunfiles, "/")
	return repository, name
}

// runfileOfTool reports whether a runfile is one of Bazel's manifests, or a file of another repository. The main repository may have
// any name, except those of Bazel's own repositories and those with the marks that Bazel gives to modules.
func runfileOfTool(input string) bool {
	repository, name := splitRunfile(input)
	if name == "" {
		return repository == "MANIFEST" || repository == "_repo_mapping"
	}
	return strings.HasPrefix(name, lineage.External) || slices.Contains(bazelsOwn, repository) || strings.ContainsAny(repository, "~+")
}

// findRunfileSources explains the runfiles that equal a trusted file of another repository. Without a commit to compare with, it also
// takes a runfile for a source if the reader's workspace has that file.
func (q *inquiry) findRunfileSources(inputs []*input) {
	type runfile struct {
		identity
		name string
	}
	external := map[runfile]bool{}
	for _, in := range inputs {
		if _, name := splitRunfile(in.path); in.class == classTool && name != "" {
			external[runfile{in.identity, name}] = true
		}
	}
	for _, in := range inputs {
		if in.class != classRunfile {
			continue
		}
		switch repository, name := splitRunfile(in.path); {
		case external[runfile{in.identity, lineage.External + repository + "/" + name}]: // Bazel puts such a file at both paths
			in.class = classTool
		case q.Checkout == nil && q.inWorkspace != nil && q.inWorkspace(name, in.sum):
			in.class = classUncompared
		}
	}
}
