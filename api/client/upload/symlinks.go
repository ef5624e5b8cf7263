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

// systemDirs have the system's own files, which are not secret. A build without an image sees
// these directories of the machine.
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
	if inside, ok := s.within(p, target); ok {
		s.replace(p, tree.Instead{Target: inside})
		return false
	}
	if real, err := filepath.EvalSymlinks(local); err == nil && ofSystem(real) {
		s.replace(p, tree.Instead{File: real})
		s.copied = append(s.copied, p)
		return false
	}
	s.links = append(s.links, p)
	return true
}

// within returns the relative target of a link that leads to a path in the directory.
func (s *selection) within(p, target string) (relative string, ok bool) {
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

// findTop sets s.top.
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

// ofSystem reports whether real, a path without links, is a file of the system that every user
// may read. Only the files of Linux are of use to a build.
func ofSystem(real string) bool {
	if runtime.GOOS != "linux" {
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

// noContent reports whether an entry is a socket, a pipe or a device, such as a running git
// leaves in .git. They have no content that another machine could use.
func noContent(mode fs.FileMode) bool {
	return mode&(fs.ModeSocket|fs.ModeNamedPipe|fs.ModeDevice|fs.ModeIrregular) != 0
}
