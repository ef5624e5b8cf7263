package placing

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

// errChanged says that a file was kept, because it differs from the baseline.
var errChanged = errors.New("the file has changed since the command began")

// Baseline has the fingerprints of the files and links that were at the paths of a result when the command began. It
// compares contents, because an edit may keep a file's size and time, and saving a file may change only its time.
type Baseline map[string]string

// Baseline reads the files at and below the declared paths in dir. Call it before dir is uploaded.
func (d Declared) Baseline(dir string) Baseline {
	b := Baseline{}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return b // a file that is found there later counts as changed
	}
	defer root.Close()
	for _, top := range slices.Concat(d.Outputs, d.Reports) {
		_ = fs.WalkDir(root.FS(), top, func(p string, _ fs.DirEntry, _ error) error { // a missing path has no fingerprint
			b[p] = found(root, p)
			return nil
		})
	}
	return b
}

// DownloadBaseline is the baseline for Add.
func DownloadBaseline(dir string, outputs []string) Baseline {
	return Declared{Outputs: outputs, Reports: []string{notCompared}}.Baseline(dir)
}

// changed reports whether somebody has edited, created or deleted the file or link at p.
func (b Baseline) changed(root *os.Root, p string) bool { return found(root, p) != b[p] }

// forget notes that this command has removed the file or link at p. The files behind a link go with it.
func (b Baseline) forget(p string) {
	if strings.HasPrefix(b[p], linkPrefix) {
		maps.DeleteFunc(b, func(behind, _ string) bool { return Within(behind, []string{p}) })
	}
	delete(b, p)
}
