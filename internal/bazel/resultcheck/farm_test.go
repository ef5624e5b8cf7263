package resultcheck

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	farmaction "gavel/api/action"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

type files = prooftest.Files

const bin = "bazel-out/k8-fastbuild/bin/"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var (
	confirmed = assurance.Assurance{Verdict: assurance.Reproduced, Validators: 2, Confirmations: 2, Count: assurance.Count{Machines: 3, Operators: 1}}
	unsampled = assurance.Assurance{Verdict: assurance.Unsampled}
	varying   = assurance.Assurance{Verdict: assurance.NotReproducible, Validators: 2}
	onlyWarm  = assurance.Assurance{Verdict: assurance.Reproduced, Validators: 2, Confirmations: 2, Warm: true}
	withdrawn = assurance.Assurance{Verdict: assurance.Reproduced, Validators: 2, Confirmations: 2, Withdrawn: true}
)

// fakeFarm implements Farm. Its method check stands for check.Steps.
type fakeFarm struct {
	blobs  lineage.Blobs
	steps  []*fakeStep
	silent string
	calls  int
	logs   []string // that the next step declares
}

// fakeStep is a build of one action.
type fakeStep struct {
	lineage.Step
	lineage.Checked
	action  lineage.Sum
	logs    []string
	refuted bool // the result is an early answer that the verdict did not uphold
}

func newFakeFarm() *fakeFarm { return &fakeFarm{blobs: lineage.Blobs{}} }

// run adds a step. Variables may stand before the command. A command that ends in "test" is a test.
func (f *fakeFarm) run(command string, in, out files, is assurance.Assurance) *fakeStep {
	task := prooftest.Task{In: in, Out: out, Change: func(a *farmaction.Action) {
		a.Argv = strings.Fields(command)
		for ; strings.Contains(a.Argv[0], "="); a.Argv = a.Argv[1:] {
			name, value, _ := strings.Cut(a.Argv[0], "=")
			a.Env = append(a.Env, attest.EnvVar{Name: name, Value: value})
		}
		a.Reports = f.logs
		a.Annexed = a.Annexed || f.logs != nil
		if strings.HasSuffix(command, "test") {
			a.Test = true
			a.Annexed = true
			a.Outputs = []string{logDir(command) + "/test.xml"}
		}
	}}
	s := &fakeStep{action: task.Action(f.blobs).Digest.Sum(), logs: f.logs}
	f.logs = nil
	s.Step = lineage.Step{Build: sha256.Sum256(fmt.Append(nil, len(f.steps))), Row: lineage.Alone}
	s.Checked = lineage.Checked{Assurance: is, Result: prooftest.Manifest(out, 0)}
	f.steps = append(f.steps, s)
	return s
}

func logDir(test string) string { return "bazel-out/k8-fastbuild/testlogs/" + test }

// refute adds an early answer that other machines contradicted.
func (f *fakeFarm) refute(out files) *fakeStep {
	s := f.run("forged", nil, out, assurance.Assurance{Verdict: assurance.Undecided})
	s.refuted = true
	return s
}

func (s *fakeStep) answer() Answer { return Answer{Step: s.Step, Logged: true} }

// early returns an answer of worker 1 that has other outputs than the step.
func (s *fakeStep) early(out files) Answer {
	m := prooftest.Manifest(out, 0)
	return Answer{Step: s.Step, Logged: true, Early: &Early{Result: sumOf(m), Files: m.Outputs, Worker: build.ID{1}}}
}

func (f *fakeFarm) producers(wanted func(build.Output) bool) (found []lineage.Producer) {
	f.calls++
	for _, refuted := range []bool{false, true} {
		for _, s := range f.steps {
			for _, o := range s.Result.Outputs {
				if refuted == (s.refuted || s.Assurance.Withdrawn) && wanted(o) {
					found = append(found, lineage.Producer{Step: s.Step, File: o.Digest, Path: o.Path, Assurance: s.Assurance, Refuted: refuted, Own: true, Readable: true})
				}
			}
		}
	}
	slices.SortStableFunc(found, func(a, b lineage.Producer) int { return b.Assurance.Confirmations - a.Assurance.Confirmations })
	return found
}

func (f *fakeFarm) Producers(_ context.Context, sums []lineage.Sum, _ ...lineage.Step) ([]lineage.Producer, error) {
	return f.producers(func(o build.Output) bool { return slices.Contains(sums, o.Digest) }), nil
}

func (f *fakeFarm) Makers(_ context.Context, outputs []lineage.Output) ([]lineage.Producer, error) {
	found := f.producers(func(o build.Output) bool {
		return slices.Contains(outputs, lineage.Output{Path: o.Path, Sum: o.Digest})
	})
	for _, s := range f.steps {
		for _, log := range s.logs {
			if name := lineage.LogAt(log); slices.Contains(outputs, name) {
				found = append(found, lineage.Producer{Step: s.Step, File: name.Sum, Path: log, Assurance: s.Assurance, Own: true, Readable: true})
			}
		}
	}
	return found, nil
}

func (f *fakeFarm) SilentCoordinator() string { return f.silent }

func (f *fakeFarm) step(id build.ID) *fakeStep {
	return f.steps[slices.IndexFunc(f.steps, func(s *fakeStep) bool { return s.Build == id })]
}

func (f *fakeFarm) Evidence(_ context.Context, of []lineage.Producer) (*lineage.Proof, error) {
	p := &lineage.Proof{Blobs: slices.Collect(maps.Values(f.blobs))}
	for _, asked := range of {
		s := f.step(asked.Build)
		if at := slices.IndexFunc(f.steps, func(r *fakeStep) bool { return r.Build == asked.Build && r.refuted }); at >= 0 && asked.Refuted {
			s = f.steps[at]
		}
		a := lineage.Action{Row: s.Row, Digest: s.action}
		if s.refuted {
			a.Refuted = wire.Encode(s.Result)
		}
		if at := slices.IndexFunc(p.Builds, func(b lineage.Build) bool { return b.ID == s.Build }); at >= 0 {
			p.Builds[at].Actions = append(p.Builds[at].Actions, a)
		} else {
			p.Builds = append(p.Builds, lineage.Build{ID: s.Build, Actions: []lineage.Action{a}})
		}
	}
	return p, nil
}

func (f *fakeFarm) check(p *lineage.Proof) (map[lineage.Step]lineage.Checked, error) {
	checked := map[lineage.Step]lineage.Checked{}
	for _, b := range p.Builds {
		checked[f.step(b.ID).Step] = f.step(b.ID).Checked
	}
	return checked, nil
}

var kindNames = map[Kind]string{Refuted: "refuted", Weak: "weak", NotReproducible: "varies", Local: "local", Outdated: "outdated", Uploaded: "uploaded", Flaky: "flaky", Once: "once", Log: "log"}

// wants judges a question. want has the findings, each as "KIND OUTPUT" or "KIND OUTPUT with INPUT", then the excused targets, and
// then "incomplete: " with a part of the reason. They are joined by commas.
func (f *fakeFarm) wants(t *testing.T, q Question, want string) *Report {
	t.Helper()
	report := must(Judge(t.Context(), f, f.check, &q))
	var got []string
	for _, x := range report.Findings {
		line := kindNames[x.Kind] + " " + strings.Join(x.Outputs, " ")
		if x.With != "" {
			line += " with " + x.With
		}
		got = append(got, strings.NewReplacer(bin, "", logDir(""), "", "/test.xml", "").Replace(line))
	}
	for _, target := range slices.Sorted(maps.Keys(report.Excused)) {
		got = append(got, fmt.Sprintf("excused %s %d", target, report.Excused[target]))
	}
	if err := errors.Join(report.Incomplete...); err != nil {
		_, part, wanted := strings.Cut(want, "incomplete: ")
		if !wanted || !strings.Contains(err.Error(), part) {
			part = err.Error()
		}
		got = append(got, "incomplete: "+part)
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("the gate finds\n%q, want\n%q", strings.Join(got, ", "), want)
	}
	return report
}
