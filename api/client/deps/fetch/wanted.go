package fetch

import "path"

// ProjectDir is the directory beside those of the tools whose files are copied into the build's own
// directory before the command starts.
const ProjectDir = "project"

// InProject returns the place for a file that a tool takes from the project's directory only. The
// project on this machine does not change.
func InProject(name string) string { return path.Join("..", ProjectDir, name) }

// Wanted is what the lock files of one tool ask for. The packages beside this one make it, each
// for its tool, by
//
//	func Read(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error)
//
// dir is the project's directory here, locks are paths of lock files in it, with slashes, and at
// is the absolute path at which the build sees the directory of this tool's dependencies. The
// build can write to it. Paths in Wanted are relative to that directory. An error names the lock
// file and the package.
type Wanted struct {
	Files   []*File
	Commits []*Commit
	// Written are small files that the tool needs beside them, by path. Their content follows from
	// the lock files alone, so that equal lock files give equal inputs.
	Written map[string][]byte
	// Index, if set, makes more such files when all Files are here.
	Index func([]Got) (map[string][]byte, error)
	// Env are the variables by which the tool finds everything without a network. A variable that
	// the user sets counts instead.
	Env map[string]string
	// Notes are said to the user, such as that a package is left out.
	Notes []string
}
