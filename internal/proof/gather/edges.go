package gather

import (
	"context"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Equal bytes do not show that one step read the output of another, and a proof publishes the commands of its steps.
// So a proof follows one account: the one that had the last step. The walk still looks below the steps of that
// account's colleagues and other projects, because somebody may have copied a refuted file from them.

func (w *walker) named() bool { return w.Build != build.ID{} }

// lastProducers returns the steps that made the files for which a proof is wanted.
//
// Options.Build may name a build that did not make one of the files. For that file, only the steps whose result was
// refuted are returned. These steps are kept because the farm lists a refuted result under the build that refuted it.
func (w *walker) lastProducers(ctx context.Context) ([]lineage.Producer, error) {
	if !w.named() {
		return w.producersAtPath(ctx)
	}
	found, err := w.farm.Producers(ctx, sums(w.unasked), lineage.Step{Build: w.Build, Row: lineage.Alone})
	made := map[lineage.Sum]bool{}
	for _, p := range found {
		made[p.File] = made[p.File] || p.Build == w.Build
	}
	found = slices.DeleteFunc(found, func(p lineage.Producer) bool { return !made[p.File] && !p.Refuted })
	if len(found) == 0 && err == nil && len(w.unasked) == 1 {
		found = w.asTest(ctx, w.unasked[0].sum)
	}
	return found, err
}

// producersAtPath returns the steps that made the wanted files. If some made w.BazelPath, it returns only these.
func (w *walker) producersAtPath(ctx context.Context) ([]lineage.Producer, error) {
	if w.BazelPath != "" {
		file := w.unasked[0].sum
		found, err := w.farm.Producers(ctx, []lineage.Sum{lineage.Output{Path: w.BazelPath, Sum: file}.Name()})
		for i := range found {
			found[i].File = file
		}
		if len(found) > 0 || err != nil {
			return found, err
		}
	}
	return w.farm.Producers(ctx, sums(w.unasked))
}

// asTest returns the named build as the producer of its own manifest, if that is the wanted file. A build without outputs
// has no other file by which a reader could ask for its steps.
func (w *walker) asTest(ctx context.Context, file lineage.Sum) []lineage.Producer {
	test := []lineage.Producer{{
		Step: lineage.Step{Build: w.Build, Row: lineage.Alone}, File: file, Own: true, Readable: true,
		Assurance: assurance.Assurance{Verdict: assurance.Reproduced}, // the check judges it
	}}
	got, err := w.farm.Evidence(ctx, test)
	if err != nil || len(got.Builds) != 1 || len(got.Builds[0].Actions) == 0 || lineage.DigestOf(got.Builds[0].Manifest).SHA256 != file {
		return nil // the walk then ends with ErrUnknown
	}
	return test
}

// recordLastSteps records the candidates for the proof's last step, whose accounts determine which earlier steps the proof
// follows. wanted are the requested files that have producers.
func (w *walker) recordLastSteps(wanted []*file) {
	for _, f := range wanted {
		w.others = w.others || f.untried[0].Others
		for i := range f.untried {
			p := &f.untried[i]
			if w.named() && p.Build != w.Build || rank(*p) == rankPending || len(w.beside) == lineage.MaxBeside {
				continue
			}
			p.Beside = true
			if !slices.Contains(w.beside, p.Step) {
				w.beside = append(w.beside, p.Step)
			}
		}
	}
}

// related reports whether the step p can have put f at its path, and belongs to the account whose builds the proof
// follows. It belongs to that account if the account ordered p's action or received its result.
//
// If f is below bazel-out/, p may belong to any account that made the file being proven. The reason is that gavel
// confirm repeats a colleague's last step under the caller's account, while the earlier steps remain the colleague's.
func (w *walker) related(f *file, p lineage.Producer) bool {
	return w.madeThere(f, p) && (!p.Others && (!w.others || f.generated) || p.Beside && (w.others || f.generated))
}

// priority returns the sort key for the producer p of file f. The producer with the lowest key is tried first.
func (w *walker) priority(f *file, p lineage.Producer) int {
	if f.wanted && w.named() && p.Build != w.Build || !f.wanted && !w.related(f, p) {
		return ranks + rank(p)
	}
	return rank(p)
}

// includesMaker reports whether the proof must contain the step that made the input f. It must if the step belongs to
// the account whose builds the proof follows, or if the step or an earlier one is flawed.
func (w *walker) includesMaker(f *file) bool {
	return f.maker != nil && (w.related(f, f.by(f.maker)) || w.flaw(f) != nil)
}

// flaw searches the settled file f and its transitive inputs for a file that a refuted step made. If there is none, it
// returns a file whose step belongs to the proof and fails --strict. It returns nil if there is neither.
func (w *walker) flaw(f *file) *file {
	if f.maker == nil || f.judged {
		return f.flaw
	}
	below, related := w.worstFlaw(f.maker.inputs), w.related(f, f.by(f.maker))
	f.judged = true
	switch {
	case below != nil && (related || below.maker.Refuted):
		f.flaw = below
	case f.maker.Refuted, related && f.maker.Assurance.Meets(assurance.Strict().Counting(w.validators)) != nil:
		f.flaw = f
	}
	return f.flaw
}

// worstFlaw searches the given files, and the files that they were built from, for one that a flawed step made. It
// prefers a step whose result was refuted to a step that only fails --strict. It returns nil if there is no such file.
func (w *walker) worstFlaw(files []*file) (found *file) {
	for _, f := range files {
		if flaw := w.flaw(f); flaw != nil && (found == nil || flaw.maker.Refuted && !found.maker.Refuted) {
			found = flaw
		}
	}
	return found
}
