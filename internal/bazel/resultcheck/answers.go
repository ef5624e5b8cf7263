package resultcheck

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// runs collects the results of all known steps of one action, because one build may confirm or refute the answer of
// another.
type runs struct {
	confirmed map[lineage.Sum]*gather.Step // by the SHA-256 of the result's manifest
	varies    bool                         // a step has the verdict that the action does not reproduce
	all       []lineage.Run
}

// workersWith returns the workers that got a result.
func (r *runs) workersWith(digest lineage.Sum) map[build.ID]bool {
	workers := map[build.ID]bool{}
	for _, run := range r.all {
		if run.Digest == digest {
			workers[run.Worker] = true
		}
	}
	return workers
}

// oneWorkerVaried reports whether one worker got two different results.
func oneWorkerVaried(all []lineage.Run) bool {
	return slices.ContainsFunc(all, func(a lineage.Run) bool {
		return slices.ContainsFunc(all, func(b lineage.Run) bool { return a.Worker == b.Worker && a.Digest != b.Digest })
	})
}

func sumOf(m *build.Manifest) lineage.Sum {
	if m == nil {
		return lineage.Sum{}
	}
	return sha256.Sum256(m.Bytes())
}

// stepOf returns the step behind an answer, from evidence or else as the farm describes it. It returns nil if the step
// is unknown.
func (j *judging) stepOf(a *Answer) *gather.Step {
	if s := j.survey.Step(a.Step); s != nil {
		return s
	}
	return a.Said
}

// runsOf returns the collected runs of a step's action. If the action is unknown, it returns only the step's own runs.
func (j *judging) runsOf(s *gather.Step) *runs {
	r := j.runs[s.Action]
	if r == nil {
		r = &runs{confirmed: map[lineage.Sum]*gather.Step{}}
	}
	if s.Action != (lineage.Sum{}) {
		j.runs[s.Action] = r
	}
	return r
}

// addRuns adds a step to the collected runs of its action.
func (j *judging) addRuns(s *gather.Step) {
	r := j.runsOf(s)
	r.all = append(r.all, s.Runs...)
	j.noteOutvoted(s)
	switch lacks := j.unconfirmed(s.Assurance); {
	case errors.Is(lacks, assurance.ErrNotReproducible):
		r.varies = true
	case lacks == nil && s.Result != nil && j.isBetterWitness(s, r.confirmed[sumOf(s.Result)]):
		r.confirmed[sumOf(s.Result)] = s
	}
}

// isBetterWitness reports whether the confirmed step s should replace best as the evidence for their result. It should if best
// is nil or has no evidence, or if more machines vouch for s.
func (j *judging) isBetterWitness(s, best *gather.Step) bool {
	return !j.hasEvidence(best) || s.Assurance.Count.Machines > best.Assurance.Count.Machines
}

// hasEvidence reports whether s was read from verified evidence. It is false for a step that the farm has only described.
func (j *judging) hasEvidence(s *gather.Step) bool { return s != nil && j.survey.Step(s.Step) == s }

// judgeAnswers reports each answer and upload that is not confirmed. twins are steps of other builds that may confirm
// an answer.
func (j *judging) judgeAnswers(twins []*gather.Step) {
	for _, s := range twins {
		j.addRuns(s)
	}
	for i := range j.Answers {
		if s := j.stepOf(&j.Answers[i]); s != nil {
			j.addRuns(s)
		}
	}
	wrong := map[lineage.Sum]string{}
	j.judgeUploads(wrong)
	var findings []Finding
	for i := range j.Answers {
		a := &j.Answers[i]
		switch s := j.stepOf(a); {
		case s == nil:
			j.incomplete(fmt.Errorf("the farm has no evidence of build %s", shortid.Of(a.Step.Build)))
		case a.Action != lineage.Sum{} && a.Action != s.Action:
			j.incomplete(fmt.Errorf("the farm says that an answer came from build %s, but that build ran a different action", shortid.Of(a.Step.Build)))
		default:
			findings = append(findings, j.judgeAnswer(a, s))
		}
	}
	for _, f := range findings {
		if f.Kind == Refuted {
			markWrongFiles(wrong, f)
		}
	}
	heirs := j.taintedSteps(findings, wrong)
	for _, f := range findings {
		if f.Kind == Refuted {
			j.add(f)
		}
	}
	varying := varyingSteps(findings)
	repeated := j.repeatedCommands(findings, heirs)
	for _, f := range findings {
		below := worstBelow(f.Step, varying)
		if repeated[commandOf(f.Step)] {
			below = nil
		}
		j.addWithInputs(f, heirs[f.Step], below)
	}
}

// commandID identifies a command within one run of Bazel. It does not depend on the command's inputs.
type commandID struct {
	outputs string
	test    bool
}

func commandOf(s *gather.Step) commandID {
	return commandID{strings.Join(s.Recipe.Declared(), "\x00"), s.Recipe.Test}
}

// repeatedCommands returns the commands for which this run of Bazel got at least one result that is neither refuted nor
// built from a refuted input. Bazel may have run such a command twice: first with a forged input left by an earlier
// run, and again after the repair. The check of the shipped files later decides which of the two results they come
// from.
func (j *judging) repeatedCommands(findings []Finding, heirs map[*gather.Step]string) map[commandID]bool {
	if j.Shipment == nil || j.Shipment.run == nil {
		return nil
	}
	repeated := map[commandID]bool{}
	for _, f := range findings {
		if below := f.Step.Below; f.Kind != Refuted && heirs[f.Step] == "" && (below == nil || !below.Refuted) {
			repeated[commandOf(f.Step)] = true
		}
	}
	return repeated
}

// varyingSteps returns the steps that have an answer judged as not reproducible, and no answer judged as refuted.
func varyingSteps(findings []Finding) map[lineage.Step]bool {
	varying := map[lineage.Step]bool{}
	for _, f := range findings {
		if f.Kind == NotReproducible {
			varying[f.Step.Step] = true
		}
	}
	for _, f := range findings {
		if f.Kind == Refuted {
			delete(varying, f.Step.Step)
		}
	}
	return varying
}

// worstBelow returns the worst flaw among the steps that made the inputs of s, or nil.
//
// The farm's index calls every overruled result refuted, even if it differs only in a timestamp. The map `varying` has
// the steps that are known to be merely not reproducible. For those steps, the flaw is downgraded from "refuted" to
// "not reproducible".
func worstBelow(s *gather.Step, varying map[lineage.Step]bool) *gather.Flaw {
	if s.Below == nil || !s.Below.Refuted || !varying[s.Below.Step] {
		return s.Below
	}
	for flaw := range s.RefutedBelow() {
		if !varying[flaw.Step] {
			return flaw
		}
	}
	milder := *s.Below
	milder.Refuted = false
	milder.Assurance = assurance.Assurance{Verdict: assurance.NotReproducible}
	return &milder
}

func (j *judging) judgeUploads(wrong map[lineage.Sum]string) {
	for i := range j.Uploads {
		u := &j.Uploads[i]
		f := Finding{Kind: Uploaded, Upload: u, Target: u.Target, Outputs: u.Outputs}
		if u.Withdrawn {
			f.Kind = Refuted
		}
		maps.Copy(wrong, u.Wrong)
		if u.Withdrawn || !j.Shipment.judgesBytes(u) {
			j.add(f)
		}
	}
}

// judgeAnswer judges the result that the client got, without regard to its inputs. The finding's Kind is 0 if other
// machines confirm the result.
func (j *judging) judgeAnswer(a *Answer, s *gather.Step) Finding {
	f := Finding{Answer: a, Step: s, Target: a.Target, Outputs: s.Recipe.Outputs, Lacks: j.unconfirmed(s.Assurance)}
	if len(f.Outputs) == 0 {
		f.Outputs = s.Recipe.Logs()
	}
	r, told := j.runsOf(s), sumOf(s.Result)
	if a.Early != nil {
		f.Outvoted = a.Early.Result != told || s.Result == nil
		told = a.Early.Result
	}
	witness := r.confirmed[told] // a step in which other machines got the result
	if witness == nil && f.Lacks == nil && !f.Outvoted {
		witness = s // its action or its result cannot be read
	}
	contradicted := f.Outvoted || isDisowned(f.Lacks)
	switch {
	case s.Assurance.Withdrawn:
		f.Kind = Refuted
	case s.Recipe.Test && s.Once && !contradicted:
		f.Kind = Once
	case s.Recipe.Test && j.isFlaky(a, s, r, told):
		f.Kind = Flaky
	case witness != nil && j.UnlistedDirect && len(r.confirmed) > 1:
		f.Kind = NotReproducible
	case witness != nil:
	case s.Recipe.Test && contradicted:
		f.Kind = Refuted
	case r.varies || errors.Is(f.Lacks, assurance.ErrNotReproducible):
		f.Kind = NotReproducible
	case f.Outvoted && (a.Early.Held || oneWorkerVaried(s.Runs) && len(r.confirmed) > 1): // as with the time of day, which close runs agree on
		f.Kind = NotReproducible
	case contradicted || s.Overtaken || len(r.confirmed) == 1:
		f.Kind = Refuted
	default:
		f.Kind = Weak
	}
	evidence := witness
	if f.Kind == Flaky || f.Kind == Once {
		evidence = s
	}
	switch passes := f.Kind == 0 || f.Kind == Flaky || f.Kind == Once; {
	case passes && !j.hasEvidence(evidence):
		j.incomplete(fmt.Errorf("the farm has no evidence of build %s", shortid.Of(s.Build)))
	case passes && f.Kind != Once:
		j.countAnswer(&f, witness, told)
	}
	return f
}

// isFlaky reports whether the runs of a test differ, and flakiness explains the status that the client got.
//
// Lying workers look just like a flaky test, so a pass needs one of three kinds of support: a verdict confirms it, or
// the builder and every validator got it at least once, or more machines got it than are assumed to collude. A failure
// needs no support, because it lets nothing through.
func (j *judging) isFlaky(a *Answer, s *gather.Step, r *runs, told lineage.Sum) bool {
	digest := build.RowDigest(s.Action, told)
	if !slices.ContainsFunc(r.all, func(run lineage.Run) bool { return run.Digest != digest }) {
		return false
	}
	workers := r.workersWith(digest)
	if a.Early != nil && a.Early.Worker != (build.ID{}) {
		workers[a.Early.Worker] = true
	}
	colluders := 1
	if r.confirmed[told] == nil { // a dispute asks so many machines that a liar's accomplices are likely among them
		colluders += s.Assurance.Draw.Accomplices
	}
	witnessed := (len(workers) > colluders || allDrawnAmong(s, workers)) && j.fairlyChecked(s)
	if a.Early == nil {
		return s.Assurance.Failed || witnessed
	}
	return witnessed && !a.Early.Slashed
}

// allDrawnAmong reports whether the set `workers` contains the builder and all validators of a step. That is good
// evidence for a test's result: colluders are as unlikely to be drawn for all these roles in a test as in the build of
// a file.
func allDrawnAmong(s *gather.Step, workers map[build.ID]bool) bool {
	drawn := 0
	for _, run := range s.Runs {
		switch {
		case !run.First:
		case workers[run.Worker]:
			drawn++
		default:
			return false
		}
	}
	return drawn > max(1, s.Assurance.Validators)
}

// fairlyChecked reports whether a step was checked thoroughly enough to count as confirmed, apart from the fact that
// its runs may have got different results.
func (j *judging) fairlyChecked(s *gather.Step) bool {
	agreed := s.Assurance
	if agreed.Verdict == assurance.NotReproducible {
		agreed.Verdict = assurance.Reproduced
		agreed.Confirmations = agreed.Validators
	}
	return j.unconfirmed(agreed) == nil
}

// markWrongFiles adds the output files of a refuted answer to wrong, by their digests. It skips files that the accepted result
// has too.
func markWrongFiles(wrong map[lineage.Sum]string, f Finding) {
	var got, right []build.Output
	if f.Step.Result != nil {
		got = f.Step.Result.Outputs
	}
	if f.Outvoted {
		right = got
		got = f.Answer.Early.Files
	}
	upheld := map[lineage.Sum]bool{}
	for _, o := range right {
		upheld[o.Digest] = true
	}
	for _, o := range got {
		if o.Type == build.OutputFile && o.Size > 0 && !upheld[o.Digest] {
			wrong[o.Digest] = o.Path
		}
	}
}

// taintedSteps returns the steps that were built from a wrong file, directly or through other results that the client
// got. It maps each step to the path of that wrong file. The farm's index of steps cannot answer this, because it lacks
// the results that Bazel uploaded and those of builds without a verdict.
func (j *judging) taintedSteps(findings []Finding, wrong map[lineage.Sum]string) map[*gather.Step]string {
	heirs := map[*gather.Step]string{}
	if len(wrong) == 0 {
		return heirs
	}
	readers := map[lineage.Sum][]*gather.Step{}
	for _, f := range findings {
		for sum := range f.Step.Inputs() {
			readers[sum] = append(readers[sum], f.Step)
		}
	}
	queue := wire.SortedKeys(wrong, wire.Compare32)
	for ; len(queue) > 0; queue = queue[1:] {
		for _, s := range readers[queue[0]] {
			if heirs[s] != "" {
				continue
			}
			heirs[s] = wrong[queue[0]]
			for _, o := range s.Result.Outputs {
				if o.Type == build.OutputFile && o.Size > 0 && wrong[o.Digest] == "" {
					wrong[o.Digest] = heirs[s]
					queue = append(queue, o.Digest)
				}
			}
		}
	}
	return heirs
}

// addWithInputs adds the finding f to the report, with the most serious problem of its result or of that result's
// inputs. From most to least serious, the problems are a refuted input, the result's own flaw, and a weakly checked
// input. It does nothing if the result itself is refuted, or if there is no problem. wrongInput comes from
// taintedSteps, and the argument `below` from worstBelow.
func (j *judging) addWithInputs(f Finding, wrongInput string, below *gather.Flaw) {
	ownFlaw := f.Kind == Weak || f.Kind == NotReproducible
	switch {
	case f.Kind == Refuted:
		return
	case wrongInput != "":
		f.Kind = Refuted
		f.With = wrongInput
	case below != nil && below.Refuted:
		f.Kind = Refuted
		f.With = below.Input
	case below != nil && !ownFlaw && j.Shipment == nil: // the graph finds the steps below by their paths, and knows the accepted ones
		f.Lacks = j.lacks(below.Assurance)
		f.Kind = kindOf(f.Lacks)
		f.With = below.Input
	case f.Kind == 0:
		return
	}
	j.add(f)
}

// kindOf returns the kind of finding for an error of a stepdemands.Ruling.
func kindOf(lacks error) Kind {
	switch {
	case errors.Is(lacks, assurance.ErrWithdrawn), errors.Is(lacks, assurance.ErrContradicted):
		return Refuted
	case errors.Is(lacks, assurance.ErrNotReproducible):
		return NotReproducible
	}
	return Weak
}
