package lineage

import (
	"path"
	"slices"
	"strings"
)

// External is the directory of other repositories in Bazel's usual layout.
const External = "external/"

// Generated reports whether a path in Bazel's usual layout is among Bazel's outputs.
func Generated(path string) bool { return strings.HasPrefix(path, "bazel-out/") }

// Workspace returns the directory of the inputs in which Bazel has its workspace, or "" unless the action has the layout
// of --experimental_sibling_repository_layout. The other repositories then lie beside that directory.
func (r *Recipe) Workspace() string {
	if r.WorkDir == "" || strings.Contains(r.WorkDir, "/") || r.Source != "" || r.Beside {
		return ""
	}
	generated := func(output string) bool {
		if !r.OutputsAtRoot {
			output = path.Join(r.WorkDir, output)
		}
		rest, ok := strings.CutPrefix(output, r.WorkDir+"/")
		return ok && Generated(rest)
	}
	if !slices.ContainsFunc(r.Outputs, generated) {
		return ""
	}
	return r.WorkDir
}

// Usual returns the path that an input has in Bazel's usual layout. workspace is the result of Recipe.Workspace.
func Usual(workspace, input string) string {
	if workspace == "" {
		return input
	} else if rest, ok := strings.CutPrefix(input, workspace+"/"); ok {
		return rest
	}
	return External + input
}
