package sim

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/stepdemands"
	"gavel/internal/release/verifying"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/policy"
)

// This file gives the evidence of one scene to each form of a check. All forms must give the same answer and count. A form that
// has less than the others must refuse the file, or say what it did not see.

// form is a checker together with what it is given.
type form string

const (
	formFile         form = "FILE"
	formFileSource   form = "FILE --source"
	formProof        form = "proof"
	formProofSource  form = "proof --source"
	formBundle       form = "bundle"
	formBundleSource form = "bundle --source"
	formBundleOfRun  form = "the bundle of gavel run"
	formRunSource    form = "that bundle --source"
	formBuild        form = "BUILD"
	formBuildSource  form = "BUILD --source"
	formPageOfProof  form = "the page with a proof"
	formPageOfBundle form = "the page with a bundle"
	formFolder       form = "folder"
	formConfirm      form = "confirm FILE --source"
	formGate         form = "the gate"
)

var allForms = []form{
	formFile, formFileSource, formProof, formProofSource, formBundle, formBundleSource, formBundleOfRun, formRunSource, formBuild,
	formBuildSource, formPageOfProof, formPageOfBundle, formFolder, formConfirm, formGate,
}

// hasCommit reports whether a form compares the sources.
func (f form) hasCommit() bool {
	return slices.Contains([]form{formFileSource, formProofSource, formBundleSource, formRunSource, formBuildSource, formFolder, formGate}, f)
}

// asksFarm reports whether a form gets its evidence from the farm, which has all steps.
func (f form) asksFarm() bool {
	return slices.Contains([]form{formFile, formFileSource, formBuild, formBuildSource}, f)
}

func (f form) isPage() bool { return f == formPageOfProof || f == formPageOfBundle }

// demands are a reader's conditions. The first step meets them or not, and the second always does.
type demands struct {
	validators int
	policy     string // the path of its file, or ""
	met        bool
}

// exhibits are the files that the forms read.
type exhibits struct {
	proof, proofOfCommit string
	build, bundle        string
	bundleOfRun          string
	folder               string
	graph                string // of Bazel
}

func graphBeside(bundle string) string { return filepath.Join(filepath.Dir(bundle), lineage.GraphFile) }

func (s *scene) forms() []form {
	all := []form{formFile, formFileSource, formProof, formProofSource, formBundle, formBundleSource, formBuild, formBuildSource, formPageOfProof, formPageOfBundle}
	if s.isBrief() {
		all = []form{formFile, formProofSource}
		if s.counted != "" {
			all = append(all, formFileSource)
		}
	}
	switch {
	case s.bazel:
		return append(all, formGate)
	case s.isBrief():
		return all
	case s.cached: // a release ignores inputs and git = false
		return append(all, formBundleOfRun, formRunSource)
	}
	return append(all, formBundleOfRun, formRunSource, formFolder)
}

func (s *scene) content() string { return string(must(os.ReadFile(s.file))) }

func (s *scene) collect() exhibits {
	x := exhibits{proof: filepath.Join(s.newDir(), "app.proof"), proofOfCommit: filepath.Join(s.newDir(), "app.proof"), folder: s.folder}
	s.writeProof(s.file, x.proofOfCommit, ".") // gavel prove writes none for a file that fails
	if s.bazel {
		x.graph = filepath.Join(s.newDir(), "graph.json")
		writeFile(x.graph, s.ws.aquery())
	}
	if s.isBrief() {
		return x
	}
	s.writeProof(s.file, x.proof, "")
	x.build, x.bundle = question{episode: s.episode, sound: true}.bundleOf(s.content())
	if !s.bazel {
		x.bundleOfRun = must(filepath.Glob(filepath.Join(s.saved, client.AttestationsDir, "app*", dossier.FileSummary)))[0]
	}
	return x
}

// askForm returns the reply of one form.
func (s *scene) askForm(f form, x exhibits, d demands) reply {
	q := question{episode: s.episode, demand: d.validators}
	verify := func(args ...string) reply {
		if d.policy != "" {
			args = append(args, "--policy", d.policy, "--cluster", s.cluster())
		}
		return s.gavel(q.line("verify", args...)...)
	}
	switch f {
	case formFile:
		return verify(s.file, "--key", s.key)
	case formFileSource:
		return verify(s.file, "--key", s.key, "--source", ".")
	case formProof:
		return verify(s.file, "--proof", x.proof)
	case formProofSource:
		return verify(s.file, "--proof", x.proofOfCommit, "--source", ".")
	case formBundle:
		return verify(x.bundle, s.file)
	case formBundleSource:
		return verify(x.bundle, s.file, "--source", ".")
	case formBuildSource:
		return verify(x.build, s.file, "--key", s.key, "--source", ".")
	case formBundleOfRun:
		return verify(x.bundleOfRun, s.file)
	case formRunSource:
		return verify(x.bundleOfRun, s.file, "--source", ".")
	case formConfirm:
		return s.gavel(q.line("confirm", s.file, "--key", s.key, "--source", ".")...)
	case formBuild:
		return verify(x.build, s.file, "--key", s.key)
	case formPageOfProof:
		return q.browse(x.proof, s.content(), new(s.farm.genesis.Digest()))
	case formPageOfBundle:
		return q.browse(x.bundle, s.content(), new(s.farm.genesis.Digest()))
	case formFolder:
		return verify(x.folder)
	}
	return s.gavel(append(q.gateOfIDs(), "--graph", x.graph, s.file)...)
}

// allDemands returns one demand that the first step meets, and one that it misses. Some scenes have such a pair of policies too.
func (s *scene) allDemands() []demands {
	all := []demands{{validators: weakValidators, met: true}, {validators: strongValidators}}
	if s.sends != nil && s.row != stepdemands.Pinned && testing.Short() {
		return all
	}
	for _, validators := range []int{weakValidators, strongValidators} {
		rule := fmt.Sprintf(`"min_validators": %d`, validators)
		if s.lane != build.LaneHouse {
			rule = fmt.Sprintf(`"min_operators": %d`, 1+validators)
		}
		if s.row == stepdemands.Pinned {
			rule += fmt.Sprintf(`, "tool_inputs": ["%s sha256:%x"]`, s.output, sha256.Sum256([]byte(s.right)))
		}
		path := filepath.Join(s.newDir(), "policy.json")
		writeFile(path, fmt.Sprintf(`{"type": %q, "simulated": true, %s}`, policy.Type, rule))
		all = append(all, demands{policy: path, met: validators == weakValidators})
	}
	return all
}

func (s *scene) askAllForms() {
	x := s.collect()
	for _, d := range s.allDemands() {
		for _, f := range s.forms() {
			takesPolicy := !f.isPage() && f != formGate
			switch {
			case d.policy != "" && !takesPolicy, d.met && s.isBrief():
			case f == formBundleSource && !exists(graphBeside(x.bundle)): // gavel download saves none for a single step
				if r := s.askForm(f, x, d); r.passes {
					s.t.Errorf("%v: the form %q passes without a graph\n%s", s.episode, f, r.text)
				}
			default:
				s.holdForm(f, d, s.askForm(f, x, d))
			}
		}
	}
	if s.stripped && (s.cached || !testing.Short()) {
		s.askWithPartsRemoved(x, oneOf(s.random, s.refusedDemands()...))
	}
	if s.cached {
		s.askAtLaterCommits(x)
	}
	if s.lender != nil {
		s.askWithLender()
	}
	s.askWithoutFirstStep(x)
}

// holdForm demands the one right answer: a pass with the first step's count if that step meets the demands, and otherwise a refusal.
// A form with a gap must pass with a caveat, so that the list of limits stays true.
func (s *scene) holdForm(f form, d demands, r reply) {
	if s.counted != "" && !d.met {
		s.tally.count(s.counted, checker(f), true, r.passes)
	}
	gap := slices.Contains(s.gaps, f)
	passes := d.met
	machines := 1 + weakValidators
	if gap {
		passes = true
		machines = 1 + strongValidators
	}
	var wrong string
	switch {
	case r.passes != passes && gap:
		wrong = "does not behave as the lie's gaps say: correct them, and docs/SECURITY.md"
	case r.passes && !passes:
		wrong = "passes a file whose first step misses the demands"
	case !r.passes && passes:
		wrong = "refuses a file whose steps meet the demands"
	case (r.passes || s.isBrief()) && machinesIn(r) != machines:
		wrong = fmt.Sprintf("counts %d machines, want %d", machinesIn(r), machines)
	case gap && !saysWhatItLacks(r):
		wrong = "does not say what it has not seen"
	default:
		return
	}
	s.t.Errorf("%v: the form %q %s\n%s", s.episode, f, wrong, r.text)
}

// machinesIn returns the count that a checker has printed, or 0.
func machinesIn(r reply) int {
	printed := countInText.FindStringSubmatch(r.text)
	if printed == nil {
		return 0
	}
	return must(strconv.Atoi(printed[1]))
}

func firstLine(r reply) string {
	first, _, _ := strings.Cut(cmp.Or(string(r.stdout), r.text), "\n")
	return first
}

// saysWhatItLacks reports whether the first line of a passed check says that it may have missed a step.
func saysWhatItLacks(r reply) bool {
	return strings.Contains(firstLine(r), headline.Uncompared) || strings.Contains(firstLine(r), headline.LastStepOnly)
}

// askWithoutFirstStep removes the first step from each proof and graph, and puts an earlier build in its place. A form with the
// commit must then refuse the file. Another form cannot tell the step's output from a source, so it may pass the file with a caveat.
func (s *scene) askWithoutFirstStep(x exhibits) {
	proofs := []string{x.proof, x.proofOfCommit, graphBeside(x.bundle), graphBeside(x.bundleOfRun)}
	if s.bazel {
		writeFile(x.graph, s.ws.aquery(s.ws.maker(binDir+s.output)))
	} else {
		proofs = append(proofs, filepath.Join(x.folder, verifying.ProofName))
	}
	for _, path := range proofs {
		s.removeFirstStep(path)
	}
	for _, f := range s.forms() {
		if f.asksFarm() {
			continue
		}
		switch r := s.askForm(f, x, demands{validators: strongValidators}); {
		case (f == formProofSource || f == formBundleSource) && s.removable:
			if !r.passes {
				s.t.Errorf("%v: the first step is not removable any more: correct the lie, and docs/SECURITY.md\n%s", s.episode, r.text)
			}
		case !r.passes:
		case f.hasCommit():
			s.t.Errorf("%v: the form %q passes without the first step\n%s", s.episode, f, r.text)
		case !saysWhatItLacks(r):
			s.t.Errorf("%v: the form %q passes without the first step, and does not say what it has not seen\n%s", s.episode, f, r.text)
		}
	}
	if s.sends != nil {
		return
	}
	must(0, os.Remove(graphBeside(x.bundle)))
	for _, f := range []form{formBundle, formPageOfBundle} {
		if r := s.askForm(f, x, demands{validators: strongValidators}); !r.passes || !strings.Contains(firstLine(r), headline.LastStepOnly) {
			s.t.Errorf("%v: the form %q must pass a bundle without a graph, and say so\n%s", s.episode, f, r.text)
		}
	}
}

func (s *scene) removeFirstStep(path string) {
	if !exists(path) {
		return
	}
	p := must(lineage.Decode(must(os.ReadFile(path))))
	blobs := lineage.NewBlobs(p.Blobs)
	p.Builds = slices.DeleteFunc(p.Builds, func(b lineage.Build) bool { return must(blobs.Recipe(b.Actions[0].Digest)).Argv[1] == s.output })
	if s.earlier != "" && p.Release == nil {
		earlier := must(lineage.Decode(must(os.ReadFile(s.earlier))))
		for _, b := range earlier.Builds {
			if !slices.ContainsFunc(p.Builds, func(had lineage.Build) bool { return had.ID == b.ID }) {
				p.Builds = append(p.Builds, b)
			}
		}
		p.Blobs = append(p.Blobs, earlier.Blobs...)
	}
	if p.Release != nil {
		p.Release.Jobs = slices.DeleteFunc(p.Release.Jobs, func(j lineage.Job) bool { return j.Name == "list" || j.Name == s.output })
	}
	p.Trim()
	writeFile(path, string(must(lineage.Encode(p))))
}
