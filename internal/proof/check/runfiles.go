package check

import (
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// A program's runfiles are sources, outputs of the farm and outputs of local commands, and their paths do not tell which. So a runfile
// must equal a source, a step's output or a pin, as any other input must.

// runfilesDir is the suffix of the directory in which Bazel puts a program's runfiles.
const runfilesDir = ".runfiles/"

// splitRunfile splits a runfile's path into the name of its repository and its path in that repository. For one of
// Bazel's manifest files, the second result is empty.
func splitRunfile(input string) (repository, name string) {
	_, inRunfiles, _ := strings.Cut(input, runfilesDir)
	repository, name, _ = strings.Cut(inRunfiles, "/")
	return repository, name
}

// runfileOfTool reports whether a runfile is one of Bazel's manifests, or belongs to an external repository. A
// repository counts as external if it comes with Bazel, or if its name contains "~" or "+", as the names of Bazel's
// modules do. Any other name may be the main repository's.
func runfileOfTool(input string) bool {
	repository, name := splitRunfile(input)
	if name == "" {
		return repository == "MANIFEST" || repository == "_repo_mapping"
	}
	return strings.HasPrefix(name, lineage.External) || slices.Contains(bazelsOwn, repository) || strings.ContainsAny(repository, "~+")
}

// findRunfileSources reclassifies runfiles that no step made. A runfile counts as an input of the build tool if the
// same file also appears as such an input under external/. If there is no commit to compare with, a runfile counts as a
// source if the reader's workspace contains the same file.
func (q *inquiry) findRunfileSources(inputs []*input) {
	type runfile struct {
		identity
		name string
	}
	external := map[runfile]bool{}
	for _, in := range inputs {
		if _, name := splitRunfile(in.path); (in.class == classTool || in.class == classEmpty) && name != "" {
			external[runfile{in.identity, name}] = true
		}
	}
	for _, in := range inputs {
		emptyFile := in.class == classUnmade && in.sum == lineage.EmptySum
		if in.class != classRunfile && !emptyFile {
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
