package placeoutputs

import (
	"context"
	"encoding/hex"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"gavel/api/client"
	"gavel/cas/tree"
)

// Target is a directory that will get the result of one build. It knows the files that were at the result's paths when
// the command began, and the files that the build got.
type Target struct {
	dir      string
	declared Declared
	baseline baseline          // follows gavel's own changes
	inputs   map[string]string // the fingerprints of the build's inputs by path; nil if they are unknown
	// changedAtUpload has the files that differed from the baseline when they were uploaded. They may have been changed
	// back since, as git stash pop does.
	changedAtUpload map[string]bool
}

// NewTarget reads the files at the declared paths in dir. Call it before dir is uploaded.
func NewTarget(dir string, d Declared) *Target {
	return &Target{dir: dir, declared: d, baseline: readBaseline(dir, d.paths())}
}

// NewDownloadTarget returns the target of a download with these declared outputs, for use with Add.
func NewDownloadTarget(dir string, outputs []string) *Target {
	return NewTarget(dir, Declared{Outputs: outputs, Reports: []string{notCompared}})
}

// NoteUpload records the build's inputs while they are uploaded. It is meant as the callback client.Order.Listed.
func (t *Target) NoteUpload(inputs []tree.Entry) {
	t.inputs = fingerprintsOf(inputs)
	t.changedAtUpload = map[string]bool{}
	root, err := os.OpenRoot(t.dir)
	if err != nil {
		return // the upload fails too
	}
	defer root.Close()
	paths := slices.Collect(maps.Keys(t.baseline))
	for p := range t.inputs {
		if _, known := t.baseline[p]; !known && Within(p, t.declared.paths()) {
			paths = append(paths, p)
		}
	}
	for _, p := range paths {
		// An upload converts some files, such as a link to a system's tool. So only the disk shows a user's change.
		if got := t.input(p); got != "" && !sameContent(got, t.baseline[p]) {
			t.changedAtUpload[p] = t.baseline.changed(root, p)
		}
	}
}

// FetchInputs asks the farm for the build's inputs, unless NoteUpload has recorded them or no file can be replaced. The
// farm may have removed the inputs, or hide them from this account. No file then counts as one that the build got.
func (t *Target) FetchInputs(ctx context.Context, farm *client.Farm, report *client.Report) {
	if t.inputs != nil || !t.baseline.hasFiles() {
		return
	}
	id, err := hex.DecodeString(report.Build)
	if err != nil {
		return
	}
	if inputs, err := farm.ListInputs(ctx, [32]byte(id)); err == nil {
		t.inputs = fingerprintsOf(inputs)
	}
}

// input returns the fingerprint of the file that the build got at p, or "".
func (t *Target) input(p string) string {
	if got, ok := t.inputs[p]; ok {
		return got
	}
	return t.inputs[t.resolved(p)]
}

// resolved returns p with the symbolic links in its parent directories resolved, which is how git and an upload name
// the file.
func (t *Target) resolved(p string) string {
	top, err := filepath.EvalSymlinks(t.dir)
	parent, parentErr := filepath.EvalSymlinks(filepath.Join(t.dir, path.Dir(p)))
	below, relErr := filepath.Rel(top, parent)
	if err != nil || parentErr != nil || relErr != nil {
		return p
	}
	return path.Join(filepath.ToSlash(below), path.Base(p))
}
