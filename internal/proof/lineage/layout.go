package lineage

import (
	"path"
	"slices"
	"strings"

	"gavel/raftfsm/wire"
)

// External is the directory that contains external repositories in Bazel's usual layout.
const External = "external/"

// Generated reports whether a path in Bazel's usual layout is among Bazel's outputs.
func Generated(path string) bool { return strings.HasPrefix(path, "bazel-out/") }

// Workspace returns the directory of the inputs that contains Bazel's workspace, if the action uses
// --experimental_sibling_repository_layout. In that layout, external repositories are siblings of the workspace. For
// any other action, Workspace returns "".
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
	if !slices.ContainsFunc(r.Outputs, generated) && !slices.ContainsFunc(r.Reports, generated) {
		return ""
	}
	return r.WorkDir
}

// Usual converts an input's path from Bazel's sibling repository layout to the default layout, in which other
// repositories are below external/. workspace is the main repository's directory, as Recipe.Workspace returns it. If
// workspace is "", the path is returned unchanged.
func Usual(workspace, input string) string {
	if workspace == "" {
		return input
	} else if rest, ok := strings.CutPrefix(input, workspace+"/"); ok {
		return rest
	}
	return External + input
}

// Output is a file at a path below bazel-out/. A link and a directory have a Sum of zeros.
type Output struct {
	Path string
	Sum  Sum
}

// Name identifies the file at its path. A farm finds its steps by that name, as by a digest.
func (o Output) Name() Sum { return wire.NewHasher("lineage output").Text(o.Path).Fixed(o.Sum).Sum() }

// GeneratedPath returns the path that an output of a step has in Bazel's usual layout. It returns false if the
// output is not below bazel-out/. With the sibling layout, an output's path may begin with the workspace's directory.
func GeneratedPath(output string) (string, bool) {
	if Generated(output) {
		return output, true
	}
	_, rest, _ := strings.Cut(output, "/")
	return rest, Generated(rest)
}

// bazelWrites are the name suffixes of the files that Bazel writes without running a command.
var bazelWrites = []string{
	".params", ".param", ".cppmap", ".modulemap", ".genrule_script.sh", ".runfiles_manifest", ".repo_mapping", ".instrumented_files",
	"/stable-status.txt", "/volatile-status.txt", "/build-info-redacted.h", "/build-info-nonvolatile.h", "/build-info-volatile.h",
	"/build-info-redacted.properties", "/build-info-nonvolatile.properties", "/build-info-volatile.properties",
}

// WrittenByBazel reports whether a generated file has the name of one that Bazel writes without running a command.
func WrittenByBazel(name string) bool {
	return path.Base(path.Dir(name)) == "_middlemen" || slices.ContainsFunc(bazelWrites, func(end string) bool { return strings.HasSuffix(name, end) })
}
