// Package packagelocks knows which lock files a command uses, what they prove about a build's packages, and what packages and
// downloads add to an action. It opens no file and no connection. The client, which writes such an action, and the check
// of a proof, which derives it again, both use it, so they choose the same lock files.
package packagelocks

import (
	"path"
	"slices"
)

// These are the glob patterns of each tool's lock files. If several match in one directory, the first is used.
var (
	Go     = []string{"go.work", "go.sum"}
	Npm    = []string{"npm-shrinkwrap.json", "package-lock.json"}
	Pnpm   = []string{"pnpm-lock.yaml"}
	Yarn   = []string{"yarn.lock"}
	Cargo  = []string{"Cargo.lock"}
	Pip    = []string{"requirements.txt"}
	Uv     = []string{"uv.lock"}
	Poetry = []string{"poetry.lock"}
	Meson  = []string{"subprojects/*.wrap", "*.wrap"}
)

var all = slices.Concat(Go, Npm, Pnpm, Yarn, Cargo, Pip, Uv, Poetry, Meson)

// Is reports whether a file, in any directory, has the name of a lock file.
func Is(file string) bool {
	return slices.ContainsFunc(all, func(pattern string) bool {
		matches, _ := path.Match(pattern, path.Base(file)) // the patterns are well-formed
		return matches
	})
}

// FoundAt reports whether gavel may take a file as a lock file without being told. The path is relative to the directory to build.
func FoundAt(file string) bool {
	return Is(file) && (path.Dir(file) == "." || path.Ext(file) == ".wrap")
}
