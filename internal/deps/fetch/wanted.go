package fetch

import (
	"path"

	"gavel/internal/base/packagelocks"
)

// InProject returns the File.Place for a file that a tool looks for only in the project's directory. The project on
// this machine is not changed. packagelocks.MayCopy must allow the name, or the build fails gavel verify --source.
func InProject(name string) string { return path.Join("..", packagelocks.ProjectDir, name) }

// Wanted lists the files, commits and settings that the lock files of one tool need. Each sibling package
// builds it for its own tool, with a function of this form:
//
//	func Read(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error)
//
// dir is the project's directory on this machine. locks are the slash-separated paths of lock files in dir.
// at is the absolute path at which the build sees the directory of this tool's dependencies, and the build
// can write there. Paths in Wanted are relative to that directory. An error names the lock file and the package.
type Wanted struct {
	Files   []*File
	Commits []*Commit
	// Written holds the small generated files that the tool needs besides the packages, by path. Their content follows from
	// the lock files and the project's settings, so that equal projects give equal inputs.
	Written map[string][]byte
	// Index, if set, generates more files like those in Written, after all Files have been fetched.
	Index func([]Got) (map[string][]byte, error)
	// Env holds the environment variables that let the tool find its packages without a network. A variable that the user
	// sets takes precedence, except that NODE_OPTIONS and PYTHONPATH get both values.
	Env map[string]string
	// Notes are messages for the user, for example that a package was omitted.
	Notes []string
}
