// Package gather gathers the proof of a file from a farm, one level of the dependency graph at a time. It chooses which
// steps belong to the proof, but leaves their verification to package check. No chosen step depends on its own output.
package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/stepdemands"
	"gavel/raftfsm/build"
)

var (
	// ErrUnknown says that no step made the file, as far as the caller may see.
	ErrUnknown = errors.New("no build of this farm made the file")
	// ErrForeign means that the caller may not read the steps that made the file.
	ErrForeign = errors.New("another account built the file, and this key may not read that account's commands")
	// ErrPending says that a step has no verdict yet, so a later walk may succeed.
	ErrPending = errors.New("has no verdict yet")
)

// Options controls the content of the gathered proof.
type Options struct {
	// Committed, unless nil, reports whether an input is a file of the commit. Such an input is a leaf of the proof, even
	// if a step also made it. With Committed set, a producer whose sources are all in the commit is preferred over a better
	// verified one.
	Committed func(lineage.File) bool
	// BazelPath is the wanted file's path from bazel-out/ on, or empty. A step that made that path is preferred.
	BazelPath string
	// Name is the wanted file's base name, and Head the commit of the clone in which it lies. Either may be empty. A walk
	// without Committed uses them to choose among the steps that made the same bytes.
	Name, Head string
	// Provenances includes the workers' own statements in the proof. They are needed only for a policy that lists builders.
	Provenances bool
	// Build, unless zero, is the build that must contain the proof's last step. If it is zero, the walk chooses among all
	// steps that made the file, and prefers the most thoroughly verified.
	Build build.ID
}

// file is a node of the dependency graph, identified by its digest or by the name of a whole output. It is either a
// requested file or the input of a step.
type file struct {
	sum     lineage.Sum
	path    string // under which it was first seen
	number  int    // files nearer to the top have lower ones
	untried []lineage.Producer
	tried   []*step
	madeAt  map[*step]string // the path among the outputs of each tried step
	readers []*step          // that wait until it is settled
	settled bool
	stray   bool  // it lies among the sources, and neither the commit nor a step has it
	maker   *step // of a settled file; nil for a leaf

	wholePaths []string        // for a whole output, the paths at which steps read it
	places     map[string]bool // the names that Survey.Unexplained gives it if no step made it

	// reader is the first step that has the file as an input. It is set only if the file's path decides which steps can have
	// made it. strangers then says of each judged producer whether it ran on other sources than the reader.
	reader    *step
	strangers map[stepKey]bool

	wanted    bool  // it is no input, so any step may have made it
	generated bool  // a step reads it below bazel-out/
	source    bool  // a step reads it elsewhere
	judged    bool  // flaw is known
	flaw      *file // see walker.flaw
}

// step is a step that made a file, together with the evidence of its build.
type step struct {
	lineage.Producer
	evidence  lineage.Build   // with only this step's action
	recipe    *lineage.Recipe // nil for a refuted step whose result was not delivered
	inputs    []*file         // but for files that are leaves by their kind
	unsettled int             // inputs
	offers    []*file         // for which it was tried
	followed  bool            // inputs is set

	origin
	reader  *step // through whose input the walk has reached it; see file.reader
	repeats bool  // it is an earlier run of a job above it, so its inputs are not followed
}

type walker struct {
	Options
	farm lineage.Farm
	// anybody is true if the walk may use the steps of other accounts, which an admin can read.
	anybody bool
	// lenient makes a file a leaf of the proof if its command failed or is not reproducible.
	lenient bool
	// The field `others` is true if the proof's last step belongs to an account other than the caller's. The field `beside`
	// lists the candidates for that last step.
	others  bool
	beside  []lineage.Step
	files   map[fileKey]*file
	open    []*file // not all settled, by number
	unasked []*file
	steps   map[stepKey]*step
	blobs   lineage.Blobs
	shapes  lineage.Shapes
	proof   lineage.Proof
	// The field `surveying` is true if the walker works for a Survey. Only then does the field `unchecked` list the blobs
	// that were fetched since evidence was last checked.
	surveying bool
	unchecked [][]byte
	// validators is the number of validators that a Survey requires for each step.
	validators int
	runfiles   stepdemands.Runfiles // of a Survey; may be nil
}

// fileKey identifies a file. The path is empty unless it decides which steps can have made the file.
type fileKey struct {
	sum  lineage.Sum
	path string
}

// stepKey identifies a step. For a refuted result it also includes a file's digest, because one step can have several
// refuted results that differ in their files.
type stepKey struct {
	lineage.Step
	refuted lineage.Sum
}

func keyOf(p lineage.Producer) stepKey {
	if p.Refuted {
		return stepKey{p.Step, p.File}
	}
	return stepKey{Step: p.Step}
}

// File gathers the proof of the file with this digest. It also returns the step that made the file. The proof's fields
// Commit and Provenance are left empty.
func File(ctx context.Context, farm lineage.Farm, sum lineage.Sum, o Options) (*lineage.Proof, lineage.Producer, error) {
	w := newWalker(farm, o)
	last, err := w.walk(ctx, []lineage.Sum{sum})
	if err != nil {
		return nil, lineage.Producer{}, err
	}
	w.proof.File = sum
	return w.gather(last), last[0].Producer, nil
}

// Outputs returns one proof that covers several files, and whose File field is unset. It returns nil if the proof would
// add nothing to the attestations of the steps that made these files. The output of a command that failed or is not
// reproducible becomes a leaf.
func Outputs(ctx context.Context, farm lineage.Farm, sums []lineage.Sum, o Options) (*lineage.Proof, error) {
	w := newWalker(farm, o)
	w.lenient = true
	last, err := w.walk(ctx, sums)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(last, func(s *step) bool { return s.Refuted || slices.ContainsFunc(s.inputs, w.includesMaker) }) {
		return nil, nil
	}
	return w.gather(last), nil
}

func newWalker(farm lineage.Farm, o Options) *walker {
	w := &walker{Options: o, farm: farm, files: map[fileKey]*file{}, steps: map[stepKey]*step{}, blobs: lineage.Blobs{}}
	w.shapes.Read = func(dir lineage.Sum) (*lineage.Directory, error) {
		return w.blobs.Directory(lineage.Digest{SHA256: dir})
	}
	return w
}

// walk chooses a producer for each wanted file and for all files that it depends on. It returns the steps that made the
// wanted files.
func (w *walker) walk(ctx context.Context, wanted []lineage.Sum) (last []*step, _ error) {
	for _, sum := range wanted {
		w.file(sum, "the file").wanted = true
	}
	found, err := w.lastProducers(ctx)
	if err != nil {
		return nil, err
	}
	w.anybody = !slices.ContainsFunc(found, w.usable)
	if len(found) == 0 {
		return nil, ErrUnknown
	} else if !slices.ContainsFunc(found, w.usable) {
		return nil, fmt.Errorf("%w (build %s)", ErrForeign, shortid.Of(found[0].Build))
	}
	level := w.assignProducers(found)
	if w.guesses() && !w.named() && len(level) == 1 {
		if err := w.preferNearby(ctx, level[0]); err != nil {
			return nil, err
		}
	}
	w.recordLastSteps(level)
	if err := w.descend(ctx, level); err != nil {
		return nil, err
	}
	for _, sum := range wanted {
		switch f := w.files[fileKey{sum: sum}]; {
		case len(f.tried) == 0:
		case w.named(), f.maker == nil, !w.includesMaker(f) && slices.Contains(f.tried[0].inputs, f):
			last = append(last, f.tried[0]) // it may only have copied the file, and the proof shows that
		default:
			last = append(last, f.maker)
		}
	}
	return last, nil
}

// descend chooses a producer for each file in level, and then for all their transitive inputs. The files in level must
// have candidate producers.
func (w *walker) descend(ctx context.Context, level []*file) (err error) {
	for len(level) > 0 {
		if err := w.tryNextProducers(ctx, level); err != nil {
			return err
		}
		if level, err = w.queryProducers(ctx); err != nil {
			return err
		}
		if len(level) == 0 {
			level = w.breakCycles()
		}
	}
	return nil
}

func (w *walker) usable(p lineage.Producer) bool {
	return p.Own && p.Assurance.Verdict == assurance.Pending || p.Readable && (p.Own || w.anybody)
}

// file returns the node of a file that any step may have made, at whatever path.
func (w *walker) file(sum lineage.Sum, path string) *file { return w.node(fileKey{sum: sum}, path) }

// input returns the node of a step's input.
func (w *walker) input(reader *step, sum lineage.Sum, path string) *file {
	if !w.guesses() || lineage.Generated(path) && !isRunfile(path) {
		return w.file(sum, path)
	}
	f := w.node(fileKey{sum, path}, path)
	f.reader = cmp.Or(f.reader, reader)
	return f
}

func (w *walker) node(key fileKey, path string) *file {
	f := w.files[key]
	if f == nil {
		f = &file{sum: key.sum, path: path, number: len(w.files)}
		w.files[key], w.open, w.unasked = f, append(w.open, f), append(w.unasked, f)
	}
	return f
}

// sums returns the digests of the files, each once.
func sums(files []*file) (out []lineage.Sum) {
	seen := map[lineage.Sum]bool{}
	for _, f := range files {
		if !seen[f.sum] {
			seen[f.sum] = true
			out = append(out, f.sum)
		}
	}
	return out
}

// queryProducers asks the farm for the producers of the newly found files, and returns the files that have any.
func (w *walker) queryProducers(ctx context.Context) ([]*file, error) {
	if len(w.unasked) == 0 {
		return nil, nil
	}
	found, err := w.farm.Producers(ctx, sums(w.unasked), w.beside...)
	if err != nil {
		return nil, err
	}
	return w.assignProducers(found), nil
}

// assignProducers attaches the producers in found to the newly found files, and returns the files that have any. A file without a
// producer becomes a leaf. The exception is a stray file (a source that the commit lacks), which stays unsettled so
// that other producers of the dependent files are tried first.
func (w *walker) assignProducers(found []lineage.Producer) (made []*file) {
	bySum := map[lineage.Sum][]lineage.Producer{}
	for _, p := range found {
		if w.usable(p) && (rank(p) != rankFaulty || !w.lenient) {
			bySum[p.File] = append(bySum[p.File], p)
		}
	}
	for _, f := range w.unasked {
		f.untried = slices.DeleteFunc(slices.Clone(bySum[f.sum]), func(p lineage.Producer) bool { return !f.fits(p.Path) })
		if len(f.untried) == 0 {
			if f.stray = w.Committed != nil && !f.isWhole() && !mayComeFromBazel(f.path); !f.stray {
				f.settle(nil)
			}
			continue
		}
		f.madeAt = map[*step]string{}
		f.strangers = map[stepKey]bool{}
		w.sortProducers(f)
		made = append(made, f)
	}
	w.unasked = nil
	return made
}

// mayComeFromBazel reports whether Bazel itself may have created or fetched the file at this path.
func mayComeFromBazel(path string) bool {
	return lineage.Generated(path) || strings.HasPrefix(path, lineage.External)
}

// These ranks classify producers, the best first. Producers of equal rank stay in the farm's order, which puts the best
// verified first.
const (
	rankSound = iota
	rankFaulty
	rankPending
	rankRefuted
	ranks
)

func rank(p lineage.Producer) int {
	switch {
	case p.Refuted:
		return rankRefuted
	case p.Assurance.Verdict == assurance.Pending:
		return rankPending
	case p.Assurance.Verdict == assurance.NotReproducible, p.Assurance.Meets(assurance.Order{Succeeded: true}) != nil:
		return rankFaulty
	}
	return rankSound
}

// by returns a tried step as the producer of f. The step's own Producer is that of the first file for which it was tried.
func (f *file) by(s *step) lineage.Producer {
	p := s.Producer
	p.Path = f.madeAt[s]
	return p
}

// settle records that the origin of f is known: the step `maker` made it. If f was the last input of unknown origin for
// some step, that step's outputs are settled in turn.
func (f *file) settle(maker *step) {
	if f.settled {
		return
	}
	f.settled, f.maker = true, maker
	for _, s := range f.readers {
		if s.unsettled--; s.unsettled == 0 {
			for _, made := range s.offers {
				made.settle(s)
			}
		}
	}
}

// gather returns the proof that contains the given steps and the steps that they depend on.
func (w *walker) gather(last []*step) *lineage.Proof {
	var steps []*step
	p, seen := w.proof, map[*step]bool{}
	shown := map[lineage.Sum]bool{} // actions
	for queue := slices.Clone(last); len(queue) > 0; queue = queue[1:] {
		s := queue[0]
		if seen[s] {
			continue
		}
		seen[s], steps = true, append(steps, s)
		if s.Refuted && (s.Others && !s.Beside || !slices.ContainsFunc(s.offers, func(f *file) bool { return w.madeThere(f, f.by(s)) })) { // it fails the file without its command
			s.evidence.Provenances = nil
		} else {
			shown[s.evidence.Actions[0].Digest] = true
		}
		for _, f := range s.inputs {
			if w.includesMaker(f) {
				queue = append(queue, f.maker)
			} else if passer := w.passerOf(f); passer != nil {
				queue = append(queue, passer)
			}
		}
	}
	for _, s := range steps {
		if action := s.evidence.Actions[0].Digest; !shown[action] {
			delete(w.blobs, action)
		}
	}
	p.Builds, p.Blobs = buildsOf(steps), slices.Collect(maps.Values(w.blobs))
	p.Trim()
	return &p
}

// buildsOf groups the steps' evidence by build.
func buildsOf(steps []*step) (builds []lineage.Build) {
	places := map[build.ID]int{}
	for _, s := range steps {
		at, ok := places[s.Build]
		if !ok {
			at, places[s.Build], builds = len(builds), len(builds), append(builds, s.evidence)
			builds[at].Actions = nil
		}
		b, a := &builds[at], s.evidence.Actions[0]
		if !slices.ContainsFunc(b.Actions, func(had lineage.Action) bool { return had.Row == a.Row && slices.Equal(had.Refuted, a.Refuted) }) {
			b.Actions = append(b.Actions, a)
		}
	}
	return builds
}
