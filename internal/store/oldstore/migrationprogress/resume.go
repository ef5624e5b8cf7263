// Package migrationprogress lets an interrupted migration of a store continue where it stopped. It saves the position of each
// directory walk in the engine, after the rows that the walk has written. A crash loses only the work since the last
// saved position.
package migrationprogress

import (
	"slices"
	"strings"

	"gavel/internal/store/kv"
)

// Walks contains the settings that all directory walks of one migration share.
type Walks struct {
	DB    *kv.DB
	Every int               // files between two places
	Fresh bool              // all walks begin at their start
	Tell  func(path string) // is called for each file
}

// Walk tracks the progress of one directory walk, whose paths must come in the order of fs.WalkDir. A nil Walk skips
// nothing and records nothing.
type Walk struct {
	*Walks
	name  string
	place []string
	files int
}

// Begin returns the walk with the given name, at its saved position. It returns nil if ws is nil.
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

// Reach reports that the file at path is about to be converted, and periodically saves that position. Before saving, it
// calls flush, which must store all earlier files.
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
