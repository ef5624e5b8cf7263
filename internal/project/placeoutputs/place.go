package placeoutputs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"gavel/cas/tree"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/project/upload"
)

// Place writes a build's result into the directory, and removes stale results of earlier builds. If the result has no
// outputs, earlier outputs stay, but earlier reports are always replaced.
func (t *Target) Place(r Result) (Left, error) {
	if len(r.Outputs) == 0 && len(t.declared.Reports) == 0 {
		return Left{}, nil
	}
	all := Left{Failed: t.declared.paths()}
	if len(r.Outputs) == 0 {
		all.Failed = t.declared.Reports
	}
	pl, err := t.open()
	if err != nil {
		return all, err
	}
	defer pl.close()
	if err := pl.prepare(slices.Concat(r.Outputs, r.Reports)); err != nil {
		return all, err
	}
	var problems []error
	if len(r.Outputs) > 0 {
		problems = append(problems, pl.replace(t.declared.Outputs, r.Outputs))
	}
	if len(t.declared.Reports) > 0 {
		problems = append(problems, pl.replace(t.declared.Reports, r.Reports))
	}
	return pl.left, errors.Join(problems...)
}

// Add writes a downloaded result into the directory. It removes no file.
//
// An unverified result may contain any path. So Add writes nothing if a path is outside the declared outputs and the
// reports, or would lead through a symbolic link.
func (t *Target) Add(results []upload.Made) (Left, error) {
	pl, err := t.open()
	if err != nil {
		return Left{}, err
	}
	defer pl.close()
	allowed := t.declared.paths()
	for _, m := range results {
		holds := m.Type == tree.Dir && slices.ContainsFunc(t.declared.Outputs, func(p string) bool { return Within(p, []string{m.Path}) })
		if !holds && !Within(m.Path, allowed) {
			return Left{}, fmt.Errorf("the result has %q, which is not among the build's declared outputs: nothing was written. Choose a new or empty directory with -o", m.Path)
		}
		if _, err := pl.root.Readlink(m.Path); err == nil && m.Type == tree.Dir {
			return Left{}, fmt.Errorf("%q is a link, and the result has a directory of that name: nothing was written. Remove the link, or choose another directory with -o", filepath.Join(t.dir, m.Path))
		}
	}
	if err := pl.prepare(results); err != nil {
		return Left{Failed: t.declared.Outputs}, err
	}
	err = pl.putAll(results)
	return pl.left, err
}

// placer writes the results of one build.
type placer struct {
	*Target
	root    *os.Root                     // no link leads a result out of it
	git     func() *gitcheckout.Checkout // returns nil if git cannot tell
	written map[string]string            // the directory's record
	left    Left

	prepared map[string]string // the temporary file of each result; see prepare
	saved    map[string]error  // the files of which a copy was tried
}

func (t *Target) open() (*placer, error) {
	removeOldCopies()
	root, err := os.OpenRoot(t.dir)
	if err != nil {
		return nil, err
	}
	pl := &placer{Target: t, root: root, written: map[string]string{}, prepared: map[string]string{}, saved: map[string]error{}}
	pl.git = sync.OnceValue(func() *gitcheckout.Checkout {
		c, _ := gitcheckout.Open(context.Background(), t.dir) // results are placed after Ctrl-C too
		return c
	})
	maps.Copy(pl.written, readRecord(directoryRecord(t.dir)))
	// Older releases record only products, and commands that run side by side may overwrite the directory's record.
	for _, declared := range [][]string{t.declared.Outputs, t.declared.Reports} {
		for p, product := range readRecord(recordOf(t.dir, declared)) {
			if sameContent(product, t.baseline[p]) {
				pl.written[p] = product
			}
		}
	}
	return pl, nil
}

// close removes the unused temporary files. It saves the directory's record, without the files that are gone.
func (pl *placer) close() {
	defer pl.root.Close()
	for _, temp := range pl.prepared {
		_ = pl.root.Remove(temp) // a used one is gone
	}
	maps.DeleteFunc(pl.written, func(p, _ string) bool {
		_, err := pl.root.Lstat(p)
		return err != nil
	})
	writeRecord(directoryRecord(pl.dir), pl.written)
}

// replace writes results in place of the products of an earlier call with the same declared paths.
func (pl *placer) replace(declared []string, results []upload.Made) error {
	record := recordOf(pl.dir, declared)
	products := map[string]string{}
	for _, m := range results {
		if m.Type != tree.Dir && (pl.baseline[m.Path] == "" || !pl.isInput(m.Path)) {
			products[m.Path] = fingerprint(m.Entry)
		}
	}
	unremoved := pl.removeStale(declared, readRecord(record), results)
	unwritten := pl.putAll(results)
	if err := errors.Join(unremoved, unwritten); err != nil {
		return err
	}
	maps.DeleteFunc(products, func(p, result string) bool { return pl.written[p] != result })
	writeRecord(record, products)
	return nil
}

// putAll writes every result that it can, and returns the first error.
func (pl *placer) putAll(results []upload.Made) (first error) {
	var blocked []string // directories that were not made
	for _, m := range results {
		if Within(m.Path, blocked) {
			continue
		}
		err := pl.putAndRecord(m)
		switch {
		case errors.Is(err, errChanged):
			pl.left.Changed = append(pl.left.Changed, m.Path)
		case err != nil:
			pl.left.Failed = append(pl.left.Failed, m.Path)
			first = cmp.Or(first, fmt.Errorf("writing %s: %w", filepath.Join(pl.dir, m.Path), err))
		}
		if err != nil && m.Type == tree.Dir {
			blocked = append(blocked, m.Path)
		}
	}
	return first
}

// putAndRecord writes one result, and records whose file it is from now on.
func (pl *placer) putAndRecord(m upload.Made) error {
	if m.Type == tree.Dir {
		return put(pl.root, m, pl.baseline, "")
	}
	switch now := fingerprintAt(pl.root, m.Path); {
	case now == fingerprint(m.Entry): // the file keeps its modification time, and a user's file stays hers
		pl.baseline[m.Path] = now
		return nil
	case now != pl.baseline[m.Path], pl.changedAtUpload[m.Path]:
		return errChanged
	}
	if err := pl.saveAndPut(m); err != nil {
		return err
	}
	if pl.staysUsers(m) {
		delete(pl.written, m.Path)
	} else {
		pl.written[m.Path] = fingerprint(m.Entry)
	}
	pl.baseline[m.Path] = fingerprint(m.Entry)
	return nil
}

// saveAndPut writes a file or link. It first saves the file at that path, if its content may exist nowhere else.
func (pl *placer) saveAndPut(m upload.Made) error {
	if !pl.needsCopy(m) {
		return put(pl.root, m, pl.baseline, pl.prepared[m.Path])
	}
	if err := pl.saveOnce(m.Path); err != nil {
		return fmt.Errorf("the file there stays, because no copy of it can be saved: %w", err)
	}
	if err := put(pl.root, m, pl.baseline, pl.prepared[m.Path]); err != nil {
		return err
	}
	pl.left.Copies.Paths = append(pl.left.Copies.Paths, m.Path)
	return nil
}
