package upload

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"gavel/cas/tree"
)

// systemDirs lists the top-level directories that hold the operating system's files, which are not secret. A build
// without an image sees these directories of the worker's machine.
var systemDirs = []string{"usr", "bin", "sbin", "lib", "lib32", "lib64", "libx32"}

// checkSymlink handles a symbolic link that would not work on another machine, because it is
// absolute or leads out of the directory. A link to a path in the directory becomes relative.
// A link to a file of the system, such as .venv/bin/python, is replaced by a copy of that
// file, as with `python -m venv --copies`, so that every machine builds with the same bytes.
// All other links are left out: their targets could be secret, and a cloned repository can
// have links that its user never looked at.
func (s *selection) checkSymlink(p string) (out bool) {
	local := filepath.Join(s.dir, filepath.FromSlash(p))
	target, err := os.Readlink(local)
	if err != nil || !filepath.IsAbs(target) && tree.CheckLink(p, filepath.ToSlash(target)) == nil {
		return false // the scan says what is wrong
	}
	if inside, ok := s.relativeTarget(p, target); ok {
		s.replace(p, tree.Instead{Target: inside})
		return false
	}
	if real, err := filepath.EvalSymlinks(filepath.Join(s.top, p)); err == nil && isSystemFile(real) && !isSecretFile(p, real) {
		s.replace(p, tree.Instead{File: real})
		s.copied = append(s.copied, p)
		return false
	}
	s.links = append(s.links, p)
	return true
}

// takeLinks returns the links that were left out, with their targets. reportExcluded no longer names them.
func (s *selection) takeLinks() (links []tree.Entry) {
	for _, p := range slices.Sorted(slices.Values(s.links)) {
		target, _ := os.Readlink(filepath.Join(s.dir, filepath.FromSlash(p))) // checkSymlink has read it
		links = append(links, tree.Entry{Path: p, Type: tree.Symlink, Target: filepath.ToSlash(target)})
	}
	s.links = nil
	return links
}

// relativeTarget returns a symlink's target as a relative path. ok is false if the target is outside the uploaded directory.
func (s *selection) relativeTarget(p, target string) (relative string, ok bool) {
	if s.findTop() != nil {
		return "", false
	}
	from := filepath.Join(s.top, filepath.FromSlash(path.Dir(p)))
	if !filepath.IsAbs(target) {
		target = from + "/" + target // not joined, because ".." after a link means the parent of the link's target
	}
	// The last name is not resolved, so that a link to a link stays one.
	above, last := filepath.Split(strings.TrimRight(target, "/"))
	behind, err := filepath.EvalSymlinks(above)
	if err == nil && (last == "." || last == "..") {
		behind, err = filepath.EvalSymlinks(target)
		last = ""
	}
	if err != nil {
		behind, last = filepath.Clean(target), "" // the link is dead here, and will be dead on the farm
	}
	to := filepath.Join(behind, last)
	if below, err := filepath.Rel(s.top, to); err != nil || !filepath.IsLocal(below) {
		return "", false
	}
	relative, err = filepath.Rel(from, to)
	return filepath.ToSlash(relative), err == nil && tree.CheckLink(p, filepath.ToSlash(relative)) == nil
}

// findTop sets s.top to the absolute path of the uploaded directory, with symlinks resolved.
func (s *selection) findTop() error {
	if s.top != "" {
		return nil
	}
	abs, err := filepath.Abs(s.dir)
	if err == nil {
		s.top, err = filepath.EvalSymlinks(abs)
	}
	return err
}

func (s *selection) replace(p string, in tree.Instead) {
	if s.instead == nil {
		s.instead = map[string]tree.Instead{}
	}
	s.instead[p] = in
}

// isSystemFile reports whether real, an absolute path without symlinks, is a world-readable file of the operating system.
// It is always false on other systems than Linux, whose files are useless to a build.
func isSystemFile(real string) bool {
	if runtime.GOOS != "linux" || !path.IsAbs(real) {
		return false
	}
	for dir := path.Dir(real); dir != "/"; dir = path.Dir(dir) {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm()&0o001 == 0 {
			return false
		}
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(real, "/"), "/")
	info, err := os.Stat(real)
	return err == nil && slices.Contains(systemDirs, first) && info.Mode().IsRegular() && info.Mode().Perm()&0o004 != 0
}

// isSpecialFile reports whether mode is that of a socket, a pipe or a device; a running git can leave such files in .git.
// They have no content that another machine could use.
func isSpecialFile(mode fs.FileMode) bool {
	return mode&(fs.ModeSocket|fs.ModeNamedPipe|fs.ModeDevice|fs.ModeIrregular) != 0
}
