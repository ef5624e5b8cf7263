package walk

import (
	"context"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Equal bytes do not show that one step read the output of another, and a proof publishes the commands of its steps.
// So a proof follows one account: the one that had the last step. The walk still looks below the steps of that
// account's colleagues, because somebody may have copied a refuted file from them.

func (w *walker) named() bool { return w.Build != build.ID{} }

// lastProducers returns the producers of the wanted files. A file that the named build did not make keeps only its
// refuted ones, because the farm lists a refuted result under the build that refuted it.
func (w *walker) lastProducers(ctx context.Context) ([]lineage.Producer, error) {
	if !w.named() {
		return w.farm.Producers(ctx, sums(w.unasked))
	}
	found, err := w.farm.Producers(ctx, sums(w.unasked), lineage.Step{Build: w.Build, Row: lineage.Alone})
	made := map[lineage.Sum]bool{}
	for _, p := range found {
		made[p.File] = made[p.File] || p.Build == w.Build
	}
	return slices.DeleteFunc(found, func(p lineage.Producer) bool { return !made[p.File] && !p.Refuted }), err
}

// anchor notes whose steps the proof follows. wanted are the files that have producers.
func (w *walker) anchor(wanted []*file) {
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

// related reports whether the followed account ordered a producer's action or was given its result. Below bazel-out/
// every account counts that made the wanted file, because gavel confirm repeats a colleague's last step as the caller.
func (w *walker) related(f *file, p lineage.Producer) bool {
	return !p.Others && (!w.others || f.generated) || p.Beside && (w.others || f.generated)
}

// order returns a number by which the producers of a file are tried, the lowest first.
func (w *walker) order(f *file, p lineage.Producer) int {
	if f.wanted && w.named() && p.Build != w.Build || !f.wanted && !w.related(f, p) {
		return ranks + rank(p)
	}
	return rank(p)
}

// edge reports whether the step that made a settled input belongs to the proof.
func (w *walker) edge(f *file) bool {
	return f.maker != nil && (w.related(f, f.maker.Producer) || w.flaw(f) != nil)
}

// flaw returns a file at or below a settled one whose step was refuted. Without such a file it returns one whose step
// belongs to the proof and fails --strict, or nil.
func (w *walker) flaw(f *file) *file {
	if f.maker == nil || f.judged {
		return f.flaw
	}
	below, related := w.worst(f.maker.inputs), w.related(f, f.maker.Producer)
	f.judged = true
	switch {
	case below != nil && (related || below.maker.Refuted):
		f.flaw = below
	case f.maker.Refuted, related && f.maker.Assurance.Meets(assurance.Strict().Counting(w.validators)) != nil:
		f.flaw = f
	}
	return f.flaw
}

// worst returns the worst flaw of some files, or nil.
func (w *walker) worst(files []*file) (found *file) {
	for _, f := range files {
		if flaw := w.flaw(f); flaw != nil && (found == nil || flaw.maker.Refuted && !found.maker.Refuted) {
			found = flaw
		}
	}
	return found
}
