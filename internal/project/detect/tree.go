package detect

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// tree gives read access to a project's directory. It stores the first error instead of returning it, so that callers
// can simply ask for many files that may not exist.
type tree struct {
	files fs.FS
	dir   string // of files in the repository. A job gets the whole repository
	dirs  int    // searched so far
	// everywhere lets walk enter the directories that build tools do not search, because a script may lie there.
	everywhere bool
	// indexes are the addresses from which the files that were read take Python packages.
	indexes []string
	err     error
}

func (t *tree) fail(format string, args ...any) {
	if t.err == nil {
		t.err = fmt.Errorf(format, args...)
	}
}

// isFile reports whether there is a regular file, or a link to one.
func (t *tree) isFile(name string) bool {
	info, err := fs.Stat(t.files, name)
	return err == nil && info.Mode().IsRegular()
}

func (t *tree) isDir(name string) bool {
	info, err := fs.Stat(t.files, name)
	return err == nil && info.IsDir()
}

func (t *tree) exists(name string) bool { return t.isFile(name) || t.isDir(name) }

// first returns the first of the named files that exists, or "".
func (t *tree) first(names ...string) string {
	if i := slices.IndexFunc(names, t.isFile); i >= 0 {
		return names[i]
	}
	return ""
}

// text returns a file's text with its encoding normalised, or "" if there is no such file.
func (t *tree) text(name string) string {
	if !t.isFile(name) {
		return "" // opening a pipe would wait for whoever writes to it
	}
	raw, err := t.head(name, maxTextBytes+1)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return ""
	case err != nil:
		t.fail("reading %s: %w", name, err)
		return ""
	case len(raw) > maxTextBytes:
		t.fail("%s is larger than %d MiB, so it is not read", name, maxTextBytes>>20)
		return ""
	}
	clean, err := userinput.Text(raw)
	if err != nil {
		t.fail("reading %s: %w", name, err)
	}
	return string(clean)
}

// head reads the beginning of a file.
func (t *tree) head(name string, maximum int64) ([]byte, error) {
	f, err := t.files.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maximum))
}

// list returns the entries of a directory, sorted by name, or nil if it cannot be read.
func (t *tree) list(dir string) []fs.DirEntry {
	f, err := t.files.Open(dir)
	if err != nil {
		return nil
	}
	defer f.Close()
	d, ok := f.(fs.ReadDirFile)
	if !ok {
		return nil
	}
	entries, _ := d.ReadDir(maxEntries) // what could be read is enough
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries
}

// match returns the files of a directory whose names have one of the endings.
func (t *tree) match(dir string, endings ...string) (names []string) {
	for _, e := range t.list(dir) {
		if !e.IsDir() && hasEnding(e.Name(), endings...) {
			names = append(names, path.Join(dir, e.Name()))
		}
	}
	return names
}

// walk calls visit for dir and every directory below it. If visit returns false, walk skips that directory's
// subdirectories. It also skips directories that build tools do not search, such as vendor and testdata.
func (t *tree) walk(dir string, visit func(dir string, entries []fs.DirEntry) bool) {
	if t.dirs++; t.dirs > maxDirs {
		return
	}
	entries := t.list(dir)
	if !visit(dir, entries) {
		return
	}
	for _, e := range entries {
		if e.IsDir() && t.enters(e.Name()) {
			t.walk(path.Join(dir, e.Name()), visit)
		}
	}
}

// enters reports whether walk enters a directory with this name.
func (t *tree) enters(name string) bool {
	if t.everywhere { // except for what git, CI services and package managers keep
		return !slices.Contains([]string{".git", ".github", ".venv", ".tox", "node_modules", "target"}, name)
	}
	return !strings.HasPrefix(name, ".") && !strings.HasPrefix(name, "_") && !slices.Contains([]string{"testdata", "vendor", "node_modules", "target"}, name)
}

// fileName matches a file name that needs no quotes in a shell, and that release hosting sites do not rename.
var fileName = lazyregexp.New(`^\w[\w.+-]{0,99}$`)

// isSafePath reports whether a name from a project's file is safe to use in a command line and as a path. It must be a short
// relative path of printable characters that does not look like an option.
func isSafePath(name string) bool {
	return name != "" && len(name) < 200 && !strings.HasPrefix(name, "-") && fs.ValidPath(name) && name != "." &&
		strings.IndexFunc(name, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar || r == '\\' }) < 0
}
