package packagelocks

import (
	"path"
	"slices"
)

// Dir is the directory to build, on a disk or in a commit.
type Dir interface {
	// Glob returns the files in the subdirectory `below` that match a pattern, by their paths in that subdirectory.
	Glob(below, pattern string) []string
	// Read returns the text of a file in UTF-8 with LF line ends, or false if the file cannot be read.
	Read(name string) ([]byte, bool)
}

// Tool describes a package manager or build tool that installs the packages listed in a lock file.
type Tool struct {
	// Family is the name of the directory in which the build finds the tool's packages.
	Family string
	// Locks are glob patterns for the tool's lock files. If several patterns match in one directory, the first is used.
	Locks []string
	// other lists further file names, such as go.mod, that the user may give in place of the lock file in the same
	// directory.
	other []string
	// commands are the names of the programs that need the tool's packages.
	commands []string
}

// All lists the tools whose lock files gavel reads.
var All = []Tool{
	{"go", Go, []string{"go.mod", "go.work.sum"}, []string{"go"}},
	{"npm", Npm, []string{"package.json"}, []string{"npm", "npx"}},
	{"npm", Pnpm, nil, []string{"pnpm"}},
	{"npm", Yarn, nil, []string{"yarn", "yarnpkg"}},
	{"cargo", Cargo, []string{"Cargo.toml"}, []string{"cargo"}},
	{"python", Pip, []string{"*.txt", "*.in", "requirements*.lock"}, []string{"pip", "pip3"}},
	{"python", Uv, nil, []string{"uv"}},
	{"python", Poetry, nil, []string{"poetry"}},
	{"meson", Meson, nil, []string{"meson"}},
}

// FamilyOf returns the tool family of a lock file, such as "go" or "npm", or "" if the file is not a known lock file.
func FamilyOf(lock string) string {
	for _, t := range All {
		for _, pattern := range slices.Concat(t.Locks, t.other) {
			if is, _ := path.Match(pattern, path.Base(lock)); is {
				return t.Family
			}
		}
	}
	return ""
}

// LocksIn returns the names of the tool's lock files in the subdirectory `below` of dir.
func (t *Tool) LocksIn(dir Dir, below string) []string {
	for _, pattern := range t.Locks {
		if names := dir.Glob(below, pattern); len(names) > 0 {
			return names
		}
	}
	return nil
}

// LocksIn returns the lock files in the subdirectory `below` of dir. If several tools of one family have lock files
// there, such as npm and Yarn, it returns only those of the first tool.
func LocksIn(dir Dir, below string) (out []string) {
	found := map[string]bool{}
	for _, t := range All {
		if found[t.Family] {
			continue
		}
		for _, lock := range t.LocksIn(dir, below) {
			out, found[t.Family] = append(out, path.Join(below, lock)), true
		}
	}
	return out
}

// Found has the lock files at the top of a directory that concern a command.
type Found struct {
	// Locks belong to the tools that the command starts, and to Go and cargo if its Makefile or script calls them.
	Locks []string
	// Wraps are Meson's files, if the command starts Meson. The build gets only those that pin a hash or a commit.
	Wraps []string
	// Maybe belong to the other tools that a Makefile or a script calls. The build does not get their packages.
	Maybe []string
	// Unread would be among Locks if a Makefile or script that cannot be read calls their tools.
	Unread []string
}

// Find returns the lock files that a command uses if the user names none.
func Find(dir Dir, command []string) (found Found) {
	programs := Programs(command)
	var inner []string
	unread := false
	for _, program := range programs {
		words, known := ScriptWords(dir, program)
		inner = append(inner, words...)
		unread = unread || !known
	}
	for _, t := range All {
		its := func(program string) bool { return slices.Contains(t.commands, path.Base(program)) }
		switch compiles := t.Family == "go" || t.Family == "cargo"; {
		case t.Family == "meson" && slices.ContainsFunc(programs, its):
			found.Wraps = append(t.LocksIn(dir, "."), dir.Glob(".", "subprojects/*/subprojects/*.wrap")...)
		case slices.ContainsFunc(programs, its), compiles && slices.ContainsFunc(inner, its):
			found.Locks = append(found.Locks, t.LocksIn(dir, ".")...)
		case slices.ContainsFunc(inner, its):
			found.Maybe = append(found.Maybe, t.LocksIn(dir, ".")...)
		case compiles && unread:
			found.Unread = append(found.Unread, t.LocksIn(dir, ".")...)
		}
	}
	return found
}
