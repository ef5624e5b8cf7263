//go:build !js

package check

import (
	"os"
	"path/filepath"
	"slices"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/stepdemands"
	"gavel/verify/attest"
)

// workspaceMarks are the files by which Bazel knows the top of a workspace.
var workspaceMarks = []string{"MODULE.bazel", "REPO.bazel", "WORKSPACE.bazel", "WORKSPACE"}

// RunfilesOfWorkspace explains runfiles as a check without a commit does. A runfile needs no step if it is Bazel's own,
// belongs to another repository, or equals a source of the workspace around the working directory.
func RunfilesOfWorkspace() stepdemands.Runfiles {
	type source struct {
		name string
		sum  lineage.Sum
	}
	known := map[source]bool{} // many programs share a runfile
	return func(path string, sum lineage.Sum) *stepdemands.Exemption {
		switch {
		case stepdemands.IsRunfilesMark(path, sum):
			return stepdemands.RunfilesMark
		case runfileOfTool(path):
			return stepdemands.Tool
		}
		_, name := splitRunfile(path)
		s := source{name, sum}
		if _, asked := known[s]; !asked {
			known[s] = inWorkspace(name, sum)
		}
		if known[s] {
			return stepdemands.Source
		}
		return nil
	}
}

// inWorkspace reports whether the Bazel workspace that contains the working directory has a source file with this path
// and digest. Files reached through a link that leaves the workspace, such as bazel-bin, do not count.
func inWorkspace(name string, sum lineage.Sum) bool {
	root, err := os.OpenRoot(findWorkspace())
	if err != nil {
		return false
	}
	defer root.Close()
	if info, err := root.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := root.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	found, err := attest.DigestOf(f)
	return err == nil && found == sum
}

// findWorkspace returns the top of the Bazel workspace around the working directory, or "".
func findWorkspace() string {
	dir, err := os.Getwd()
	for ; err == nil; dir = filepath.Dir(dir) {
		marks := func(name string) bool {
			info, err := os.Stat(filepath.Join(dir, name))
			return err == nil && !info.IsDir()
		}
		if slices.ContainsFunc(workspaceMarks, marks) {
			return dir
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	return ""
}
