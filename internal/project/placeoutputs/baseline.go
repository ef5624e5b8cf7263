package placeoutputs

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"strings"
)

// errChanged reports that a file was not overwritten, because it has changed since the command began.
var errChanged = errors.New("the file has changed since the command began")

// baseline maps the path of each file and link that a build's result may overwrite to its fingerprint at the start of
// the command. Fingerprints cover the content, because an edit may keep a file's size and time, and saving a file may
// change only its time.
type baseline map[string]string

// readBaseline reads the files at and below the declared paths in dir.
func readBaseline(dir string, declared []string) baseline {
	b := baseline{}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return b // a file that is found there later counts as changed
	}
	defer root.Close()
	for _, top := range declared {
		_ = fs.WalkDir(root.FS(), top, func(p string, _ fs.DirEntry, _ error) error { // a missing path has no fingerprint
			b[p] = fingerprintAt(root, p)
			return nil
		})
	}
	return b
}

func (b baseline) hasFiles() bool {
	for _, fingerprint := range b {
		if fingerprint != "" {
			return true
		}
	}
	return false
}

// changed reports whether somebody has edited, created or deleted the file or link at p.
func (b baseline) changed(root *os.Root, p string) bool { return fingerprintAt(root, p) != b[p] }

// intact is the last check before p is replaced or removed. It reports whether p is unchanged, and also notices an edit
// that is saved while it reads the file.
func (b baseline) intact(root *os.Root, p string) bool {
	first, err := root.Lstat(p)
	if err != nil {
		return b[p] == ""
	}
	if b.changed(root, p) {
		return false
	}
	last, err := root.Lstat(p)
	return err == nil && os.SameFile(first, last) && first.Size() == last.Size() && first.ModTime().Equal(last.ModTime())
}

// forget deletes p from the baseline, after this command has removed that file or link. For a link it also deletes the
// paths below it.
func (b baseline) forget(p string) {
	if strings.HasPrefix(b[p], linkPrefix) {
		maps.DeleteFunc(b, func(behind, _ string) bool { return Within(behind, []string{p}) })
	}
	delete(b, p)
}
