package placing

import (
	"context"
	"path"
	"path/filepath"
	"sync"

	"gavel/cas/tree"
	"gavel/internal/base/checkout"
)

// Uploaded is the set of paths that a build got as inputs. Unless Note is called, the inputs are assumed to be the
// files that git tracks.
type Uploaded struct{ paths map[string]bool }

// Note records the paths of a build's input files. It is meant as the callback client.Order.Listed.
func (u *Uploaded) Note(inputs []tree.Entry) {
	u.paths = map[string]bool{}
	for _, e := range inputs {
		if e.Type != tree.Dir {
			u.paths[e.Path] = true
		}
	}
}

// origins classifies the files of a directory: whether they were inputs of the build, and whether git ignores them.
type origins struct {
	dir      string
	uploaded Uploaded
	git      func() *checkout.Checkout // returns nil if git cannot tell
}

func originsIn(dir string, uploaded Uploaded) origins {
	return origins{dir: dir, uploaded: uploaded, git: sync.OnceValue(func() *checkout.Checkout {
		c, _ := checkout.Open(context.Background(), dir) // results are placed after Ctrl-C too
		return c
	})}
}

// isInput reports whether the file at p was an input of the build. Such a file belongs to the user, even if the build
// overwrites it.
func (o origins) isInput(p string) bool {
	if o.uploaded.paths != nil {
		return o.uploaded.paths[o.resolved(p)]
	}
	f, _ := o.git().Lookup(o.resolved(p))
	return f.Tracked
}

// isIgnored reports whether git ignores the file at p.
func (o origins) isIgnored(p string) bool {
	_, listed := o.git().Lookup(o.resolved(p))
	return o.git() != nil && !listed
}

// resolved returns p with the symbolic links in its parent directories resolved, which is how git and an upload name
// the file.
func (o origins) resolved(p string) string {
	top, err := filepath.EvalSymlinks(o.dir)
	parent, parentErr := filepath.EvalSymlinks(filepath.Join(o.dir, path.Dir(p)))
	below, relErr := filepath.Rel(top, parent)
	if err != nil || parentErr != nil || relErr != nil {
		return p
	}
	return path.Join(filepath.ToSlash(below), path.Base(p))
}
