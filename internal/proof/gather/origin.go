package gather

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// Without a commit, a walk cannot tell a source from an output by its bytes. Another project, or an earlier commit, may
// have made the same bytes. So an input comes from a step only if that step made it at the input's path, and if nothing
// shows that the step ran on other sources than the input's reader. This file has that rule.

// origin says on which sources a step ran. A digest is zero if the step does not tell.
type origin struct {
	head lineage.Sum // of the .git/HEAD that names its commit; a step without one inherits its reader's
	jobs lineage.Sum // of the gavel.toml at the top of its sources
	dir  string      // where its sources lie, seen from those of the proof's last step
}

// guesses reports whether the walk has no commit that tells it the sources. A Survey publishes nothing, and follows all bytes.
func (w *walker) guesses() bool { return w.Committed == nil && !w.surveying }

func headOf(commit string) lineage.Sum { return sha256.Sum256([]byte(commit + "\n")) }

// readOrigin sets the digests that tell a step's commit and project.
func (w *walker) readOrigin(s *step) (err error) {
	if !w.guesses() {
		return nil
	}
	top := ""
	if s.recipe.Beside {
		top = attest.SourceDir + "/"
	}
	if s.head, err = w.find(s.recipe.InputRoot, top+".git/HEAD"); err != nil {
		return err
	}
	if _, commit, _ := attest.ParseSource(s.recipe.Source); commit != "" {
		s.head = headOf(commit)
	}
	s.jobs, err = w.find(s.recipe.InputRoot, top+"gavel.toml")
	return err
}

// find returns the digest of the file at a path below a directory, or zero.
func (w *walker) find(dir lineage.Digest, file string) (lineage.Sum, error) {
	d, err := w.blobs.Directory(dir)
	if err != nil {
		return lineage.Sum{}, err
	}
	name, rest, deeper := strings.Cut(file, "/")
	named := func(f lineage.File) bool { return f.Path == name }
	if at := slices.IndexFunc(d.Directories, named); deeper && at >= 0 {
		return w.find(d.Directories[at].Digest, rest)
	}
	if at := slices.IndexFunc(d.Files, named); !deeper && at >= 0 {
		return d.Files[at].SHA256, nil
	}
	return lineage.Sum{}, nil
}

// differ reports whether two digests are both known, and are not equal.
func differ(a, b lineage.Sum) bool { return a != b && a != lineage.Sum{} && b != lineage.Sum{} }

// isJob reports whether a step is known to be a job of gavel run.
func (s *step) isJob() bool {
	return s.jobs != lineage.Sum{} || s.recipe.Variable(lineage.LimitsVariable) != ""
}

// madeThere reports whether the step p can have put the input f at its path.
//
// Bazel links outputs to other paths below bazel-out/, and no step shows that. So any output of Bazel can be such an
// input. A runfile must have the output's name, because most runfiles are links to sources.
func (w *walker) madeThere(f *file, p lineage.Producer) bool {
	_, ofBazel := lineage.GeneratedPath(p.Path)
	switch {
	case !w.guesses() || f.wanted:
		return true
	case !lineage.Generated(f.path):
		return lineage.EndsAlike(f.path, p.Path) && (!ofBazel || f.path == p.Path) && !f.strangers[keyOf(p)]
	case isRunfile(f.path):
		return ofBazel && path.Base(f.path) == path.Base(p.Path)
	}
	return ofBazel
}

// isRunfile reports whether an input is a runfile that may be a source. The shared libraries below _solib_ are left out,
// because Bazel gives them other names than their steps did.
func isRunfile(input string) bool {
	return lineage.Generated(input) && strings.Contains(input, ".runfiles/") && !strings.Contains(input, "/_solib_")
}

// sortProducers puts the producers of f into the order in which they are tried.
func (w *walker) sortProducers(f *file) {
	elsewhere := func(p lineage.Producer) int {
		if !w.guesses() || f.wanted || p.Path == f.path || p.Output().Path == f.path {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(f.untried, func(a, b lineage.Producer) int {
		return cmp.Or(w.priority(f, a)-w.priority(f, b), elsewhere(a)-elsewhere(b))
	})
}

// skipStrangers reads the evidence of each file's next producer, and moves the producer back if it ran on other sources
// than the file's reader. It repeats that until each file's next producer is judged.
func (w *walker) skipStrangers(ctx context.Context, level []*file) error {
	var next []*step
	for _, f := range level {
		if f.reader != nil && hasRecipe(f.untried[0]) {
			next = append(next, w.step(f.untried[0]))
		}
	}
	if err := w.fetchEvidence(ctx, next); err != nil { // one call for the whole level
		return err
	}
	for _, f := range level {
		for w.needsJudging(f, f.untried[0]) {
			p := f.untried[0]
			s := w.step(p)
			err := w.fetchEvidence(ctx, []*step{s})
			if errors.Is(err, lineage.ErrExpired) && len(f.untried) > 1 {
				f.untried = f.untried[1:]
				continue
			} else if err != nil {
				return err
			}
			stranger, err := w.isStranger(f, s, p.Path)
			if err != nil {
				return err
			}
			f.strangers[keyOf(p)] = stranger
			w.sortProducers(f)
		}
	}
	return nil
}

// hasRecipe reports whether the farm has the action and the inputs of a step.
func hasRecipe(p lineage.Producer) bool {
	return rank(p) != rankPending && (!p.Refuted || p.Assurance.Withdrawn)
}

// needsJudging reports whether the walk must still find out if p is a stranger to the reader of f.
func (w *walker) needsJudging(f *file, p lineage.Producer) bool {
	_, judged := f.strangers[keyOf(p)]
	return f.reader != nil && !judged && !lineage.Generated(f.path) && hasRecipe(p) && w.related(f, p)
}

// isStranger reports whether s ran for another project or another commit than the reader of f. output is the path at which s made f.
func (w *walker) isStranger(f *file, s *step, output string) (bool, error) {
	reader := f.reader
	switch {
	case s.recipe == nil:
		return false, nil
	case differ(s.head, reader.head), f.repeatedBy(s, output):
		return true, nil
	case output == f.path:
		return differ(s.jobs, reader.jobs), nil
	case s.head == reader.head && s.head != lineage.Sum{}, path.Join(s.recipe.WorkDir, output) == f.path:
		return false, nil
	case s.Row != lineage.Alone && reader.Row != lineage.Alone: // a build tool chooses the root of each action
		return false, nil
	}
	// The paths only end alike. So one step must have run in a directory of the other's sources, as a job with a dir does.
	outer, inner, below := reader, s, strings.TrimSuffix(f.path, output)
	if len(output) > len(f.path) {
		outer, inner, below = s, reader, strings.TrimSuffix(output, f.path)
	}
	if outer.recipe.Variable(lineage.LimitsVariable) != "" && inner.jobs == (lineage.Sum{}) { // its inputs may leave out the other job's directory
		return false, nil
	}
	shared, err := w.shareSource(outer, inner, below)
	return !shared, err
}

// shareSource reports whether the step `outer` had a source of the step `inner` in its directory `below`.
func (w *walker) shareSource(outer, inner *step, below string) (bool, error) {
	type source struct {
		path string
		sum  lineage.Sum
	}
	had := map[source]*step{}
	for s, prefix := range map[*step]string{outer: "", inner: below} {
		inputs, err := w.blobs.Inputs(s.recipe.InputRoot)
		if err != nil {
			return false, err
		}
		for _, in := range inputs {
			name, ok := lineage.SourcePath(s.recipe.Beside, in.Path)
			if !ok || in.Anonymous() {
				continue
			}
			key := source{prefix + name, in.SHA256}
			if other := had[key]; other != nil && other != s {
				return true, nil
			}
			had[key] = s
		}
	}
	return false, nil
}

// dirOf returns where the sources of a step lie, if its output at this path is the input f.
func (f *file) dirOf(output string) string {
	if below, ok := strings.CutSuffix(f.path, output); ok {
		return path.Join(f.reader.dir, below)
	}
	above := strings.Count(strings.TrimSuffix(output, f.path), "/")
	return path.Join(f.reader.dir, strings.Repeat("../", above))
}

// repeatedBy reports whether s is an earlier run of a job that the walk has met on its way to f. A job that generates a
// committed file reads what its run at the commit before has made, and so on back to the first commit.
func (f *file) repeatedBy(s *step, output string) bool {
	if s.recipe == nil || !s.isJob() && !differ(s.head, f.reader.head) {
		return false
	}
	met := slices.Clone(f.tried)
	for above := f.reader; above != nil; above = above.reader {
		met = append(met, above)
	}
	dir := path.Clean(f.dirOf(output))
	return slices.ContainsFunc(met, func(m *step) bool {
		return m != s && m.recipe != nil && path.Clean(m.dir) == dir && slices.Equal(m.recipe.Argv, s.recipe.Argv) && slices.Equal(m.recipe.Outputs, s.recipe.Outputs)
	})
}

// placeBelow records that the walk has reached s through the input f, which s made at the path `output`.
func (s *step) placeBelow(f *file, output string) {
	if f.reader == nil {
		return
	}
	s.repeats = f.repeatedBy(s, output)
	s.reader = f.reader
	s.dir = f.dirOf(output)
	s.head = cmp.Or(s.head, f.reader.head)
}

// preferNearby reorders the sound producers of the wanted file by what the caller knows of it. A step that made it under
// its name comes first, unless that step had another commit than Options.Head and a second step had that commit.
func (w *walker) preferNearby(ctx context.Context, f *file) error {
	first := f.untried[0]
	end := slices.IndexFunc(f.untried, func(p lineage.Producer) bool { return rank(p) != rankSound || p.Others != first.Others })
	if end < 0 {
		end = len(f.untried)
	}
	sound := f.untried[:end]
	named := func(p lineage.Producer) bool { return path.Base(p.Path) == w.Name }
	others := slices.DeleteFunc(slices.Clone(sound), named)
	copy(sound, slices.Concat(slices.DeleteFunc(slices.Clone(sound), func(p lineage.Producer) bool { return !named(p) }), others))
	if w.Head == "" || len(sound) < 2 {
		return nil
	}
	for i, p := range sound {
		s := w.step(p)
		if err := w.fetchEvidence(ctx, []*step{s}); errors.Is(err, lineage.ErrExpired) {
			return nil // the farm lists expired steps last
		} else if err != nil {
			return err
		}
		if !differ(s.head, headOf(w.Head)) && (named(p) || !named(sound[0]) || s.head != lineage.Sum{}) {
			copy(sound[1:], sound[:i])
			sound[0] = p
			return nil
		}
	}
	return nil
}
