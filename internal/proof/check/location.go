package check

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// location is where the reader has the file. The zero value says nothing about it.
type location struct {
	path     string // with slashes
	inCommit string // its path in the clone as the reader gave it, or "" if it lies outside
	resolved string // its path in the clone after the links among its directories are followed, or ""
	ofBazel  string // its path from bazel-out/ on, or ""
}

// locate finds out where a file lies. top is the clone's real path, or "".
func locate(file, top string) (at location) {
	if file == "" {
		return at
	}
	abs, _ := filepath.Abs(file) // without it, only the file's name counts
	at.path = filepath.ToSlash(abs)
	at.ofBazel = BazelPath(file)
	dir, _ := realPath(filepath.Dir(file))
	if below, err := filepath.Rel(top, filepath.Join(dir, filepath.Base(abs))); top != "" && err == nil && filepath.IsLocal(below) {
		at.resolved = filepath.ToSlash(below)
	}
	at.inCommit = at.resolved
	if same, _ := realPath(filepath.Dir(abs)); same == dir { // abs is wrong if ".." follows a link
		at.inCommit = cmp.Or(pathBelow(top, abs), at.resolved)
	}
	return at
}

// pathBelow returns the part of an absolute path that follows the directory top, or "". It follows no link below top,
// because a worker can send a link in place of a job's directory.
func pathBelow(top, abs string) (below string) {
	for p := abs; top != "" && p != filepath.Dir(p); p = filepath.Dir(p) {
		if real, _ := filepath.EvalSymlinks(filepath.Dir(p)); real == top {
			below, _ = filepath.Rel(filepath.Dir(p), abs) // both are absolute
		}
	}
	return filepath.ToSlash(below)
}

// realPath returns an absolute path without links. filepath.Abs would remove a ".." before the links in $PWD are resolved.
func realPath(p string) (string, error) {
	if !filepath.IsAbs(p) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		p = here + string(filepath.Separator) + p
	}
	return filepath.EvalSymlinks(p)
}

// BazelPath returns the path of a file among Bazel's outputs, from bazel-out/ on, or "" if the file lies elsewhere.
func BazelPath(file string) string {
	real, _ := filepath.EvalSymlinks(file) // a missing file has no such path
	real, _ = filepath.Abs(real)
	_, inRoot, _ := strings.Cut(filepath.ToSlash(real), "/execroot/")
	_, below, ok := strings.Cut(inRoot, "/bazel-out/")
	if !ok {
		return ""
	}
	usual, _ := lineage.GeneratedPath("bazel-out/" + below)
	return usual
}

// admits reports whether a step can have put the bytes at this location. For Bazel's files, it must have made that path.
func (at location) admits(s *step, file lineage.Sum) bool {
	return at.ofBazel == "" || slices.ContainsFunc(s.result.Outputs, func(o build.Output) bool {
		usual, _ := lineage.GeneratedPath(o.Path)
		return o.Digest == file && sameOutput(usual, at.ofBazel)
	})
}

// sameOutput compares a step's path below bazel-out/ with one on the disk. With path mapping, a step has "cfg" in place of
// the configuration.
func sameOutput(ofStep, onDisk string) bool {
	parts := strings.SplitN(onDisk, "/", 3)
	return ofStep == onDisk || len(parts) == 3 && ofStep == parts[0]+"/cfg/"+parts[2]
}
