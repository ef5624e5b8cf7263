package gather

import (
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// wholesOf returns the inputs of a step that are looked up as whole outputs. files are its files and links, with their
// paths in Bazel's usual layout. What the commit has needs no step, unless the step is a job that needs it as an output.
func (w *walker) wholesOf(s *step, files []lineage.File) (wholes []lineage.Whole, _ error) {
	all := s.recipe.TakesWholes(s.Row)
	uncommitted := map[string]bool{} // for each directory with files: whether the commit lacks one of them
	for _, f := range files {
		if !all && !f.Anonymous() {
			continue
		}
		name, ok := lineage.SourcePath(s.recipe.Beside, f.Path)
		if !ok {
			continue
		}
		lacking := w.Committed == nil || !w.Committed(f) || f.Anonymous() && lineage.Generated(name)
		f.Path = name
		if lacking {
			wholes = append(wholes, f.AsWhole())
		}
		for dir := name; all && strings.Contains(dir, "/"); {
			dir = dir[:strings.LastIndex(dir, "/")]
			uncommitted[dir] = uncommitted[dir] || lacking
		}
	}
	if !all {
		return wholes, nil
	}
	err := w.visitDirectories(s.recipe.InputRoot.SHA256, "", 0, func(input string, shape lineage.Sum) {
		name, ok := lineage.SourcePath(s.recipe.Beside, input)
		if lacking, hasFiles := uncommitted[name]; ok && (lacking || !hasFiles) {
			wholes = append(wholes, lineage.Whole{Path: name, Shape: shape})
		}
	})
	return wholes, err
}

// visitDirectories visits all directories below one. Blobs.Inputs has checked their number.
func (w *walker) visitDirectories(dir lineage.Sum, prefix string, depth int, visit func(path string, shape lineage.Sum)) error {
	d, err := w.shapes.Read(dir)
	if err != nil {
		return err
	}
	for _, sub := range d.Directories {
		shape, err := w.shapes.Of(sub.SHA256, depth+1)
		if err != nil {
			return err
		}
		visit(prefix+sub.Path, shape)
		if err := w.visitDirectories(sub.SHA256, prefix+sub.Path+"/", depth+1, visit); err != nil {
			return err
		}
	}
	return nil
}

// awaitWhole makes a step depend on whichever step has made the whole, if any has.
func (w *walker) awaitWhole(s *step, whole lineage.Whole, seen map[*file]bool) {
	for _, name := range whole.Names() {
		w.awaitName(s, name, whole.Path, seen)
	}
}

// awaitCopier is for an input that the commit has. Below bazel-out/ that is Bazel's link to a source, unless a step has
// made it at that path. A liar can send a source as its output.
func (w *walker) awaitCopier(s *step, in lineage.File, seen map[*file]bool) {
	if lineage.Generated(in.Path) && !in.Anonymous() {
		output := lineage.Output{Path: in.AsWhole().Path, Sum: in.SHA256}
		w.awaitName(s, output.Name(), output.Path, seen)
	}
}

func (w *walker) awaitName(s *step, name lineage.Sum, path string, seen map[*file]bool) {
	f := w.input(s, name, path)
	if !slices.Contains(f.wholePaths, path) {
		f.wholePaths = append(f.wholePaths, path)
	}
	f.generated = lineage.Generated(path)
	s.await(f, seen)
}

// isWhole reports whether f stands for a whole output, and not for a file's digest.
func (f *file) isWhole() bool { return len(f.wholePaths) > 0 }

// fits reports whether an output at this path can be the input f.
func (f *file) fits(output string) bool {
	return !f.isWhole() || slices.ContainsFunc(f.wholePaths, func(input string) bool { return lineage.EndsAlike(input, output) })
}

// passerOf returns a step that had the whole f as its input and as its output, or nil. A job does that if it generates
// committed files again. Only the commit says whether another job needs it, and the proof's reader may have the commit.
func (w *walker) passerOf(f *file) *step {
	if !f.isWhole() || len(f.tried) == 0 {
		return nil
	}
	if s := f.tried[0]; rank(s.Producer) == rankSound && w.related(f, f.by(s)) && slices.Contains(s.inputs, f) {
		return s
	}
	return nil
}
