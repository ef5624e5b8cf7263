package placeoutputs

import (
	"path"

	"gavel/cas/tree"
	"gavel/internal/project/upload"
)

// removeStale removes the products of an earlier build that the new results lack. A product stays if it has changed, or
// was an input of the build.
func (pl *placer) removeStale(declared []string, products map[string]string, results []upload.Made) (failed error) {
	wanted := map[string]tree.Type{}
	for _, m := range results {
		wanted[m.Path] = m.Type
	}
	for p, was := range products {
		if kind, ok := wanted[p]; ok && kind != tree.Dir {
			continue
		}
		if pl.baseline[p] != was || pl.isInput(p) || !pl.baseline.intact(pl.root, p) {
			continue
		}
		if err := pl.root.Remove(p); err != nil {
			failed = err
			continue
		}
		pl.baseline.forget(p)
		for dir := path.Dir(p); Within(dir, declared) && pl.isStaleDir(dir, wanted); dir = path.Dir(dir) {
			if pl.root.Remove(dir) != nil { // only an empty directory goes
				break
			}
		}
	}
	return failed
}

// isStaleDir reports whether dir may be removed once it is empty. A directory that is created again gets the default
// mode. So a directory stays if the results have it too, or if it is more private than its parent.
func (pl *placer) isStaleDir(dir string, wanted map[string]tree.Type) bool {
	info, err := pl.root.Lstat(dir)
	if err != nil || !info.IsDir() { // a link to a directory is the user's
		return false
	}
	for p := dir; p != "."; p = path.Dir(p) {
		if kind, ok := wanted[p]; ok && kind != tree.Dir {
			return true // a file takes its place
		}
	}
	if _, ok := wanted[dir]; ok {
		return false
	}
	parent, err := pl.root.Stat(path.Dir(dir))
	return err == nil && parent.Mode()&^info.Mode()&0o055 == 0
}
