package resultcheck

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// content is a file or a link, or all files and links of a directory.
type content struct {
	path  string
	files []lineage.File // each has its whole path, and is neither executable nor has a size
}

func contentOf(name string, files ...lineage.File) content {
	c := content{path: name}
	for _, f := range files {
		c.files = append(c.files, lineage.File{Path: f.Path, Digest: lineage.Digest{SHA256: f.SHA256}, Target: f.Target})
	}
	slices.SortFunc(c.files, byPath)
	return c
}

func byPath(a, b lineage.File) int { return strings.Compare(a.Path, b.Path) }

// single reports whether the content is one file or link, rather than a directory.
func (c content) single() bool { return len(c.files) == 1 && c.files[0].Path == c.path }

// at returns the same content at another path.
func (c content) at(name string) content {
	moved := content{name, slices.Clone(c.files)}
	for i, f := range moved.files {
		moved.files[i].Path = name + strings.TrimPrefix(f.Path, c.path)
	}
	return moved
}

// sum returns a digest of the content and its path.
func (c content) sum() lineage.Sum {
	h := sha256.New()
	fmt.Fprintf(h, "%q", c.path)
	for _, f := range c.files {
		fmt.Fprintf(h, "%q%q%s", f.Path, f.Target, f.SHA256[:])
	}
	return lineage.Sum(h.Sum(nil))
}

// disk reads the files of Bazel's workspace and of its output directory. It reads each path once.
type disk struct {
	workspace    string // has the link bazel-out; "" if none was found
	execRoot     string // has bazel-out, and links to the workspace's sources; "" if it is not known
	read         map[string]*content
	repositories map[string]bool // caches fetched
	err          error           // the first failure to read a file that exists
}

// openDisk finds the workspace at or above dir by its link bazel-out.
func openDisk(dir string) *disk {
	d := &disk{read: map[string]*content{}, repositories: map[string]bool{}}
	at, err := filepath.Abs(dir)
	for ; err == nil; at = filepath.Dir(at) {
		if out, err := filepath.EvalSymlinks(filepath.Join(at, "bazel-out")); err == nil {
			d.workspace = at
			d.execRoot = filepath.Dir(out)
			break
		}
		if at == filepath.Dir(at) {
			break
		}
	}
	return d
}

// useExecRoot sets the execution root to the one that contains a file named by the user. That root may belong to
// another output base than the workspace's link bazel-out points to.
func (d *disk) useExecRoot(dir string) {
	if dir != d.execRoot {
		d.workspace = ""
		d.execRoot = dir
	}
}

// local returns the path of a generated file on this machine.
func (d *disk) local(name string) string { return filepath.Join(d.execRoot, filepath.FromSlash(name)) }

// candidatePaths returns the local paths at which a path of Bazel's graph may be found. External repositories are in the output
// base, two levels above the execution root. With Bazel's sibling layout, their paths in the graph begin with "../".
func (d *disk) candidatePaths(name string) (local []string) {
	if repository, sibling := strings.CutPrefix(name, "../"); sibling {
		name = lineage.External + repository
	}
	roots := []string{d.execRoot, d.workspace}
	if strings.HasPrefix(name, lineage.External) && d.execRoot != "" {
		roots = []string{filepath.Dir(filepath.Dir(d.execRoot))}
	}
	for _, root := range roots {
		if root != "" {
			local = append(local, filepath.Join(root, filepath.FromSlash(name)))
		}
	}
	return local
}

// fetched reports whether a path is in an external repository that a repository rule has created. The gate does not
// compare such files, because the query may have run that rule again. A local_repository does not count: it links to a
// directory of the user, so its files are sources.
func (d *disk) fetched(name string) bool {
	rest, external := strings.CutPrefix(name, lineage.External)
	if !external {
		return false
	}
	repository, _, _ := strings.Cut(rest, "/")
	is, known := d.repositories[repository]
	if !known {
		is = !slices.ContainsFunc(d.candidatePaths(lineage.External+repository), func(local string) bool {
			_, err := os.Readlink(local)
			return err == nil
		})
		d.repositories[repository] = is
	}
	return is
}

// content reads the file or directory at a path of Bazel's graph. It returns nil if the disk has none.
func (d *disk) content(name string) *content {
	c, known := d.read[name]
	if known || !filepath.IsLocal(name) {
		return c
	}
	for _, local := range d.candidatePaths(name) {
		found, err := readContent(local, name)
		if err == nil {
			if len(found.files) > 0 { // Bazel leaves an empty directory if it does not download one
				c = &found
			}
			break
		}
		if d.err == nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
			d.err = fmt.Errorf("comparing %s with the step that read it: %w", name, err)
		}
	}
	d.read[name] = c
	return c
}

// differs reports whether the disk has other content than c at c's path. A missing file does not differ, because Bazel
// need not download it. Links are not compared, because reading the disk follows them.
func (d *disk) differs(c content) bool {
	there := d.content(c.path)
	isLink := func(f lineage.File) bool { return f.Target != "" }
	if there == nil || slices.ContainsFunc(c.files, isLink) || slices.ContainsFunc(there.files, isLink) {
		return false
	}
	return slices.ContainsFunc(there.files, func(f lineage.File) bool {
		at, found := slices.BinarySearchFunc(c.files, f, byPath)
		return !found || c.files[at] != f
	})
}

// hasOtherThan reports whether the disk has a file at or below a path that is not in a set. The set has digests and the
// targets of links, and no paths.
func (d *disk) hasOtherThan(name string, set map[lineage.File]bool) bool {
	there := d.content(name)
	return there != nil && slices.ContainsFunc(there.files, func(f lineage.File) bool {
		if f.Target == "" && set[lineage.File{Digest: f.Digest}] {
			return false
		}
		target, err := os.Readlink(d.local(f.Path))
		if err != nil {
			return true
		}
		return f.Target == "" && !set[lineage.File{Target: target}] // Bazel may have replaced a link to a directory by its files
	})
}

// readContent reads a local file or directory, and labels the content with its path in Bazel's graph. It follows a link
// to a file, as Bazel does.
func readContent(local, name string) (content, error) {
	real, err := filepath.EvalSymlinks(local)
	if err != nil {
		return content{}, err
	}
	var files []lineage.File
	err = filepath.WalkDir(real, func(at string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f := lineage.File{Path: path.Join(name, filepath.ToSlash(strings.TrimPrefix(at, real)))}
		if info, statErr := os.Stat(at); statErr == nil && info.Mode().IsRegular() {
			f.SHA256, err = sumOfFile(at)
		} else {
			f.Target, err = os.Readlink(at)
		}
		files = append(files, f)
		return err
	})
	return contentOf(name, files...), err
}

func sumOfFile(name string) (lineage.Sum, error) {
	f, err := os.Open(name)
	if err != nil {
		return lineage.Sum{}, err
	}
	defer f.Close()
	return attest.DigestOf(f)
}
