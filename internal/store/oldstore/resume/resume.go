// Package resume lets the conversion of a store go on where it was stopped. It keeps the place of each walk in the
// engine, behind the rows that the walk has written. A crash loses only the work since the last place.
package resume

import (
	"slices"
	"strings"

	"gavel/internal/store/kv"
)

// Walks holds what the walks of one conversion share.
type Walks struct {
	DB    *kv.DB
	Every int               // files between two places
	Fresh bool              // all walks begin at their start
	Tell  func(path string) // is called for each file
}

// Walk visits paths in the order of fs.WalkDir. A nil Walk skips nothing and records nothing.
type Walk struct {
	*Walks
	name  string
	place []string
	files int
}

// Begin returns the walk with a name, or nil if ws is nil.
func (ws *Walks) Begin(name string) (*Walk, error) {
	if ws == nil {
		return nil, nil
	}
	w := &Walk{Walks: ws, name: name}
	place, ok, err := ws.DB.Get(kv.Marks, w.key())
	if ok && !ws.Fresh {
		w.place = strings.Split(string(place), "/")
	}
	return w, err
}

func (w *Walk) key() []byte { return []byte("place in " + w.name) }

// Passed reports whether an earlier run has converted a file, or a whole directory.
func (w *Walk) Passed(path string) bool {
	if w == nil || path == "." {
		return false
	}
	parts := strings.Split(path, "/")
	return slices.Compare(parts, w.place[:min(len(parts), len(w.place))]) < 0
}

// Reach is called before a file is converted. flush must store all earlier ones.
func (w *Walk) Reach(path string, flush func() error) error {
	if w == nil {
		return nil
	}
	w.Tell(w.name + "/" + path)
	if w.files++; w.files%w.Every != 0 {
		return nil
	}
	if err := flush(); err != nil {
		return err
	}
	var b kv.Batch
	b.Set(kv.Marks, w.key(), []byte(path))
	return w.DB.Write(&b)
}
