// Package resultcheck judges the results that a client got from a farm, and the files that Bazel ships. A result passes only if evidence that
// package check has verified shows that other machines got it too. The farm's word can fail a result, but never pass one.
//
// The gate has three sources, and none is enough alone. The farm's record of answers shows a forged answer that equals an older verified
// file. The files on disk show what an earlier run or a disk cache has left. Bazel's graph tells the output of a local command, which
// nobody has checked, from a file that Bazel wrote itself.
package resultcheck

import (
	"cmp"
	"context"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/stepdemands"
	"gavel/raftfsm/build"
)

// Farm finds steps and their evidence. remote.Farm implements it.
type Farm interface {
	lineage.Farm
	// Makers returns the steps that made these files at these paths. It includes refuted steps and steps without a verdict.
	Makers(ctx context.Context, outputs []lineage.Output) ([]lineage.Producer, error)
	// SilentCoordinator returns the name of a coordinator whose direct answers were missing from a list of steps, or "".
	SilentCoordinator() string
}

// Question is the input of Judge: the results and files to check, and how strictly.
type Question struct {
	Answers []Answer
	// Uploads are the results that a client made, and that no verified build has confirmed.
	Uploads []Upload
	// Provisional says that the farm gives answers before their verdict.
	Provisional bool
	// UnlistedDirect is true if Answers may be incomplete: it lacks direct answers to actions that have two different
	// confirmed results.
	UnlistedDirect bool
	// Bar says how many parties must vouch for each step.
	Bar requirement.Bar
	// Runfiles may be nil. It is not asked with a Shipment, whose graph says where each runfile comes from.
	Runfiles stepdemands.Runfiles
	// Shipment, unless nil, names the files and tests that must come entirely from confirmed steps.
	Shipment *Shipment
	// Read fetches small output files from the farm by their digests, and omits any that the farm lacks. It is only needed
	// with a Shipment.
	Read func(context.Context, []lineage.Digest) map[lineage.Sum][]byte
}

// Answer is a result that a client got, or may have got.
type Answer struct {
	// Step is the run on the farm whose verdict says whether this answer to Bazel was right. It is zero if the farm could
	// not build the action.
	Step lineage.Step
	// Logged says that the farm's log has a result of Step, so that there is evidence.
	Logged bool
	// Said, unless nil, is the farm's unverified description of Step. It is used if evidence is missing. It can fail a
	// result, but never pass one.
	Said *gather.Step
	// Action, unless zero, is the action that the client asked for.
	Action lineage.Sum
	// Early is the result that the client got before the verdict. It is nil if the client got Step's final result.
	Early  *Early
	Target string
}

// Early is a result that a client got before its verdict.
type Early struct {
	Result lineage.Sum    // the SHA-256 of its manifest
	Files  []build.Output // nil if they are not known
	Worker build.ID       // that gave it; zero if it is not known
	// Slashed is true if the farm convicted the worker for this result.
	Slashed bool
	// Held is true if the server that gave this result to Bazel has found no proof that it is wrong. If Held is true but
	// Answer.Step has a different result, the action is not reproducible.
	Held bool
}

// Upload is a result that a client has put into the action cache.
type Upload struct {
	Target  string
	Outputs []string // only the first few
	// Withdrawn is true if a verified build contradicts the upload. Wrong then maps the digests of its wrong files to their
	// paths.
	Withdrawn bool
	Wrong     map[lineage.Sum]string
}

// Kind says what is wrong with a result.
type Kind uint8

const (
	// Refuted is a result that other machines contradict, or that was withdrawn.
	Refuted Kind = iota + 1
	// Weak marks a result that was not checked well enough. The possible reasons are: nobody rebuilt it, it was only built
	// with a warm cache, its validators were drawn from too few workers, or fewer machines vouch for it than the user
	// demands.
	Weak
	// NotReproducible is the result of an action that gives another result each time.
	NotReproducible
	// Local is a file that no step of the farm made.
	Local
	// Outdated marks a file that the farm made only from other sources or with another command than the current ones.
	Outdated
	// Uploaded is an upload that no verified build has confirmed.
	Uploaded
	// Flaky marks a test whose runs differ. If the client was told that the test passed, at least one other machine got
	// that pass too.
	Flaky
	// Once marks a test that ran only once, because the user asked for that.
	Once
	// Log marks a declared log that is shipped, or that a step has read.
	Log
)

// Finding is a result that is not confirmed.
type Finding struct {
	Kind Kind
	// Answer and Upload point into the Question. Both are nil for a file that was found through the graph.
	Answer *Answer
	Upload *Upload
	// Step is nil for an upload, and for a file without a step.
	Step    *gather.Step
	Target  string
	Outputs []string
	// With is the path of the faulty input, if the result is unconfirmed only because it was built from that input. Kind
	// and Lacks then describe the input. With is empty if the result itself is the cause.
	With string
	// Lacks says which check the result has not passed, as package stepdemands reports it. For a flaky test it is nil
	// if other machines confirm the status.
	Lacks error
	// Why is the explanation of a finding that comes from Bazel's graph.
	Why string
	// Outvoted is true if the client got an early result that differs from the verdict's, such as another status of a flaky
	// test.
	Outvoted bool

	mapped    bool // see node.mapped
	ownAction bool // Bazel has made the file itself, so no flag sends its action to the farm
}

// Report is the result of Judge. The gate passes only if the report has no findings and is complete.
type Report struct {
	// Findings has the causes first, and then the results that were built from them.
	Findings []Finding
	// Excused counts the suppressed findings by Bazel target. A finding is suppressed if the user has chosen to accept its
	// target without confirmation.
	Excused map[string]int
	// Unexplained are the paths of generated inputs that no step made. Without a graph, the gate cannot tell whether Bazel wrote them.
	Unexplained []string
	// Logs are the sorted paths of the declared logs that the client got, and whose bytes nobody has verified. With a Shipment,
	// they are only those of output groups that ship nothing.
	Logs []string
	// Commands counts the commands that the shipment's files and tests depend on.
	Commands int
	// Count says how many machines and operators vouch for the weakest step. It is nil if there is no step. It leaves out
	// tests that ran once, and the unconfirmed results of accepted targets.
	Count *assurance.Count
	// Outvoted maps each worker whose result other workers have overruled to the builds in which that happened.
	Outvoted map[string][]build.ID
	// Uncompared counts the commands that passed without a full comparison, because Bazel's graph lacks a part of them.
	Uncompared int
	Repair     Repair
	// Incomplete has each reason why some results could not be judged.
	Incomplete []error
}

// judging is the state of one call of Judge.
type judging struct {
	*Question
	farm   Farm
	survey *gather.Survey
	report Report

	repairs repairs
	reasons map[string]bool       // of report.Incomplete
	runs    map[lineage.Sum]*runs // by action
	listed  map[findingKey]bool
	blamed  map[*action]Kind // the graph's actions for which a cause is reported, with the worst kind
}

// Judge checks the evidence for each result that the client got from the farm (q.Answers), and for the steps that made
// its inputs. Problems go into the report. The returned error is ctx.Err().
func Judge(ctx context.Context, farm Farm, check gather.Checker, q *Question) (*Report, error) {
	runfiles := q.Runfiles
	if q.Shipment != nil {
		runfiles = nil
	}
	j := &judging{
		Question: q, farm: farm, survey: gather.NewSurvey(farm, check, q.Bar.Demanded(), runfiles), report: Report{Excused: map[string]int{}, Outvoted: map[string][]build.ID{}},
		runs: map[lineage.Sum]*runs{}, listed: map[findingKey]bool{}, blamed: map[*action]Kind{},
		repairs: repairs{asked: map[*action]bool{}, searched: map[*action]bool{}}, reasons: map[string]bool{},
	}
	var steps []lineage.Step
	for _, a := range q.Answers {
		if a.Logged {
			steps = append(steps, a.Step)
		}
	}
	twins, err := j.survey.Follow(ctx, steps)
	j.incomplete(err)
	j.judgeAnswers(twins)
	if q.Shipment == nil {
		j.report.Unexplained = j.survey.Unexplained()
		if err == nil {
			j.countBelow(steps)
			j.judgeLogsOfAnswers(ctx, steps)
		}
	} else if err == nil {
		j.judgeShipment(ctx, twins)
	}
	slices.SortStableFunc(j.report.Findings, func(a, b Finding) int { return cmp.Compare(min(len(a.With), 1), min(len(b.With), 1)) })
	j.report.Logs = sortedSet(j.report.Logs)
	j.report.Repair = j.repairs.result()
	return &j.report, ctx.Err()
}

// incomplete adds to the report a reason why something could not be judged. It ignores a nil err.
func (j *judging) incomplete(err error) {
	if err != nil && !j.reasons[err.Error()] {
		j.reasons[err.Error()] = true
		j.report.Incomplete = append(j.report.Incomplete, err)
	}
}

// findingKey identifies a finding, so that it is reported once.
type findingKey struct {
	kind   Kind
	step   lineage.Step
	action lineage.Sum
}

// add adds a finding to the report, unless the report already has it. If the user accepts the finding's Bazel target
// without confirmation, the finding is only counted in Report.Excused.
func (j *judging) add(f Finding) {
	if j.isDuplicate(f) || j.Shipment.mergesCoverage(f) {
		return
	}
	of := j.Shipment.actionOf(f.Outputs)
	if of != nil {
		f.Target = of.target
	}
	if f.With == "" && of != nil && j.blamed[of] != Refuted {
		j.blamed[of] = f.Kind
	}
	if f.With == "" && j.Shipment.excuses(f.Target, f.Kind) {
		j.report.Excused[f.Target]++
		return
	}
	if f.With == "" && of != nil && !f.ownAction {
		j.repairs.note(f, of)
	}
	j.countFinding(f)
	j.report.Findings = append(j.report.Findings, f)
}

// isDuplicate reports whether an equivalent finding is already in the report. An action that was built several times is
// listed once. The exceptions are its refuted results and its test runs, which are each listed.
func (j *judging) isDuplicate(f Finding) bool {
	if f.Step == nil {
		return false
	}
	ofStep := findingKey{kind: f.Kind, step: f.Step.Step, action: f.Step.Action}
	ofAction := findingKey{kind: f.Kind, action: f.Step.Action}
	each := f.Kind == Flaky || f.Kind == Once || f.Kind == Refuted && f.With == "" || f.Step.Action == lineage.Sum{}
	again := j.listed[ofStep] && f.Kind != Flaky || j.listed[ofAction] && !each
	j.listed[ofStep] = true
	j.listed[ofAction] = true
	return again
}
