package placing

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

// errChanged reports that a file was not overwritten, because it has changed since the command began.
var errChanged = errors.New("the file has changed since the command began")

// Baseline maps the path of each file and link that a build's result may overwrite to its fingerprint at the start of
// the command. Fingerprints cover the content, because an edit may keep a file's size and time, and saving a file may
// change only its time.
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
			b[p] = fingerprintAt(root, p)
			return nil
		})
	}
	return b
}

// DownloadBaseline returns the Baseline of a download's outputs and reports in dir, for use with Add.
func DownloadBaseline(dir string, outputs []string) Baseline {
	return Declared{Outputs: outputs, Reports: []string{notCompared}}.Baseline(dir)
}

// changed reports whether somebody has edited, created or deleted the file or link at p.
func (b Baseline) changed(root *os.Root, p string) bool { return fingerprintAt(root, p) != b[p] }

// forget deletes p from the baseline, after this command has removed that file or link. For a link it also deletes the
// paths below it.
func (b Baseline) forget(p string) {
	if strings.HasPrefix(b[p], linkPrefix) {
		maps.DeleteFunc(b, func(behind, _ string) bool { return Within(behind, []string{p}) })
	}
	delete(b, p)
}
