package deps

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/packagelocks"
	"gavel/internal/deps/locktext"
)

// Unused returns the lock files whose packages a command may need, but does not get with the lock files in used. It
// looks in the directories that the command or its script names. It also looks at the top of dir, unless the command
// changes into a directory with a lock file of its own.
func Unused(dir string, command, used []string) (unused []string) {
	programs := packagelocks.Programs(command)
	dirs := namedDirs(dir, command, programs)
	if !slices.Contains(programs, "cd") || !slices.ContainsFunc(dirs, func(d string) bool { return len(packagelocks.LocksIn(onDisk(dir), d)) > 0 }) {
		dirs = slices.Insert(dirs, 0, ".")
	}
	for _, below := range dirs {
		for _, t := range packagelocks.All {
			covers := func(lock string) bool {
				return packagelocks.FamilyOf(lock) == t.Family && (path.Dir(lock) == below || path.Base(lock) == "go.work")
			}
			if t.Family == "meson" || slices.ContainsFunc(used, covers) || slices.ContainsFunc(unused, covers) { // LeftOut names Meson's files
				continue
			}
			for _, name := range t.LocksIn(onDisk(dir), below) {
				if pinsPackages(filepath.Join(dir, below), name) {
					unused = append(unused, path.Join(below, name))
				}
			}
		}
	}
	return unused
}

// namedDirs returns the paths below dir that are words of a command or its scripts, or the directories of such words.
func namedDirs(dir string, command, programs []string) (dirs []string) {
	named := strings.FieldsFunc(strings.Join(command, " "), packagelocks.IsWordBreak)
	for _, program := range programs {
		inner, _ := packagelocks.ScriptWords(onDisk(dir), program)
		named = append(named, inner...)
	}
	seen := map[string]bool{".": true}
	for _, word := range named {
		for _, p := range []string{path.Clean(word), path.Dir(word)} {
			if seen[p] || !filepath.IsLocal(p) {
				continue
			}
			seen[p] = true
			if info, err := os.Lstat(filepath.Join(dir, p)); err == nil && info.IsDir() {
				dirs = append(dirs, p)
			}
		}
	}
	return dirs
}

// pinsPackages reports whether a lock file in dir has packages that gavel can fetch, and that are not vendored.
func pinsPackages(dir, name string) bool {
	text, _, _ := locktext.Read(filepath.Join(dir, name)) // an unreadable file has none
	switch name {
	case "requirements.txt":
		return bytes.Contains(text, []byte("--hash"))
	case "Cargo.lock":
		return bytes.Contains(text, []byte("\nsource ="))
	case "go.sum", "go.work":
		if len(regularFiles(dir, "vendor/modules.txt")) > 0 {
			return false
		}
	}
	return len(bytes.TrimSpace(text)) > 0
}
