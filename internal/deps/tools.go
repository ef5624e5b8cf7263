package deps

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/packagelocks"
	"gavel/internal/base/userinput"
	"gavel/internal/deps/cargo"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/golang"
	"gavel/internal/deps/locktext"
	"gavel/internal/deps/npm"
	"gavel/internal/deps/python"
	"gavel/internal/display/words"
)

// readers maps each tool family to the function that parses its lock files. See fetch.Wanted.
var readers = map[string]func(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error){
	"go": golang.Read, "npm": npm.Read, "cargo": cargo.Read, "python": python.Read, "meson": ReadWrap,
}

// Known returns the names of the supported lock files, as text for messages.
func Known() string {
	var names []string
	for _, t := range packagelocks.All {
		names = append(names, t.Locks[len(t.Locks)-1])
	}
	return userinput.Choice(names)
}

// Find returns the lock files at the top of dir that belong to the tools that a command starts. For example, it finds
// go.sum for go build, and package-lock.json for sh -c 'npm ci && npm run build'. The lock files of Go and cargo are
// also returned if the command's Makefile or script calls those tools.
func Find(dir string, command []string) []string {
	locks, _, _ := findLocks(dir, command)
	return locks
}

// LeftOut returns a message that names the lock files that Find omits although the command may need them. It returns ""
// if there are none.
func LeftOut(dir string, command []string) string {
	locks, maybe, unpinned := findLocks(dir, command)
	var advice []string
	if len(maybe) > 0 {
		advice = append(advice, fmt.Sprintf("the build does not get the packages of %s, which its Makefile or script may want: if it does, give --lock %s", words.Paths(maybe), strings.Join(slices.Concat(locks, maybe), " --lock ")))
	}
	if len(unpinned) > 0 {
		advice = append(advice, fmt.Sprintf("the build does not get %s, for lack of a hash or a commit's full id: if Meson needs such a library, the image must have it", words.Paths(unpinned)))
	}
	return strings.Join(advice, "; ")
}

// findLocks returns the same lock files as Find, and two lists of files that Find omits. `maybe` has the lock files of other
// tools that a Makefile or a script calls; these often serve other targets, such as documentation. `unpinned` has the
// Meson wrap files that pin no hash or commit.
func findLocks(dir string, command []string) (locks, maybe, unpinned []string) {
	found := packagelocks.Find(onDisk(dir), command)
	wraps, unpinned := ChooseWraps(dir, found.Wraps)
	return append(found.Locks, wraps...), found.Maybe, unpinned
}

// onDisk is a directory of this machine, as a packagelocks.Dir.
type onDisk string

func (dir onDisk) Glob(below, pattern string) []string {
	return regularFiles(filepath.Join(string(dir), below), pattern)
}

func (dir onDisk) Read(name string) ([]byte, bool) {
	text, _, err := locktext.Read(filepath.Join(string(dir), name))
	return text, err == nil
}

// regularFiles returns the files in a directory that match a pattern.
func regularFiles(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(filepath.Clean(dir)), pattern) // the patterns are well-formed
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return err != nil || !info.Mode().IsRegular()
	})
}
