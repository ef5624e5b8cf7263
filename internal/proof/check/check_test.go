package check

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/policy"
)

var (
	twice     = audittest.Script{Validators: 2}
	once      = audittest.Script{Validators: 1}
	unsampled = audittest.Script{}

	sources  = files{"a.c": "int a;\n", "b.c": "int b;\n", "lib/c.h": "int c;\n"}
	compileA = task{In: files{"a.c": "int a;\n", "lib/c.h": "int c;\n"}, Out: files{"bazel-out/a.o": "A"}}
	compileB = task{In: files{"b.c": "int b;\n", "lib/c.h": "int c;\n"}, Out: files{"bazel-out/b.o": "B"}}
	stranger = task{In: files{"secret.c": "?"}, Out: files{"bazel-out/other.o": "other"}, Exit: 1, Change: func(a *action.Action) { a.Argv = []string{"cc", "-DSECRET"} }}
)

func link(in files) task { return task{In: in, Out: files{"bazel-out/app": "app"}} }

// program builds two objects in a shift with a failed row, and links them.
func program(t testing.TB, compiled audittest.Script) (f *farm, shift build.ID) {
	f = newFarm(t)
	shift = f.Shift(compiled, false, compileA, stranger, compileB)
	f.Alone(twice, link(files{"bazel-out/a.o": "A", "bazel-out/b.o": "B", "bazel-out/app-2.params": "-o app"}))
	return f, shift
}

func short(id build.ID) string { return fmt.Sprintf("%x", id[:6]) }

// requester names the account that ordered a proof's first build.
func requester(p *lineage.Proof) string {
	t := prooftest.Transcript(&p.Builds[0])
	return fmt.Sprintf("%q (%s)", nameOf(t, t.Build.Requester), short(t.Build.Requester))
}

func (f *farm) under(rules string) Options {
	return Options{Cluster: &f.World.Cluster, Policy: must(policy.Parse([]byte(`{"type": "gavel.policy/v1", "simulated": true, ` + rules + `}`))), Bar: lax}
}

func TestAProgramIsFollowedToItsSources(t *testing.T) {
	f, shift := program(t, once)
	p := f.prove("app")
	p.Commit = commit
	r := passes(t, p, Options{Checkout: checkoutOf(sources), Cluster: &f.World.Cluster, Bar: strict})
	want := fmt.Sprintf(`verified, but you demand only 1 validator, and its command is the requester's: app (sha256:%x)
count: 2 machines of 1 operator in the weakest step
from: 3 source files of commit 111111111111; the workers' own tools; 1 input of the build tool, trusted by path, such as bazel-out/app-2.params
steps: 3, whose commands the account %s chose; the weakest is %s/0 (bazel-out/a.o), reproduced by 1 other worker
command: make bazel-out/app
log: has 2 builds, signed by 3 coordinators; withdrawals are known up to %s
farm: "audited", cluster %s, which you named
`, sum("app"), requester(p), short(shift), r.Log.StatusAt.Format("2006-01-02T15:04:05Z"), short(f.World.Cluster))
	if got := r.Brief("app"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	says(t, r.String(), "lib/c.h sha256:", "trusted by path:\n  - bazel-out/app-2.params", ": make bazel-out/b.o")
	says(t, string(must(json.Marshal(r))), fmt.Sprintf(`"id":"%x/2"`, shift), `"compared":true`, `"failures":[]`)
	if last := r.Steps[2]; last.Row != lineage.Alone || last.Assurance.Confirmations != 2 {
		t.Errorf("the last step is %+v", last)
	}
	if slices.ContainsFunc(p.Blobs, func(b []byte) bool { return bytes.Contains(bytes.ToLower(b), []byte("secret")) }) {
		t.Error("the proof shows the command or the inputs of another row")
	}
	says(t, passes(t, p, Options{Bar: lax}).Brief("app"), "said to be of commit 111111111111 but not compared with it", fmt.Sprintf("give --cluster %x", f.World.Cluster))

	fails(t, p, Options{Cluster: &build.ID{1}, Bar: lax}, "belongs to another farm")
	other := *f.World.Genesis
	other.Name = "other"
	fails(t, p, Options{Trust: dossier.Trust{Genesis: &other, Pinned: true}, Bar: lax}, "belongs to another farm")
	if r := Proof(p, sum("another"), Options{Bar: lax}); r.Verified() {
		t.Error("the proof passes for another file")
	}
	changed := maps.Clone(sources)
	changed["lib/c.h"] = "int d;\n"
	fails(t, p, Options{Checkout: checkoutOf(changed), Bar: lax}, `"lib/c.h"`, "differs from the commit")
	delete(changed, "lib/c.h")
	fails(t, p, Options{Checkout: checkoutOf(changed), Bar: lax}, `"lib/c.h"`, "is unexplained")
	p.Commit = strings.Repeat("2", 40)
	fails(t, p, Options{Checkout: checkoutOf(sources), Bar: lax}, "the checkout has commit 1111", "the proof is for commit 2222")
}

func TestAnObjectFromOutsideTheFarmIsNamed(t *testing.T) {
	f := newFarm(t)
	f.Alone(once, compileA)
	linked := f.Alone(once, link(files{"bazel-out/a.o": "A", "bazel-out/b.o": "from a laptop"}))
	for _, o := range []Options{{Bar: lax}, {Checkout: checkoutOf(sources), Bar: lax}} {
		r := fails(t, f.prove("app"), o, `"bazel-out/b.o"`, short(linked), "is unexplained")
		says(t, r.Brief("app"), "1 input UNEXPLAINED")
	}
}

// gavel submit uploads a clone's .git. Each of its files was a failure, and none said what to do.
func TestGitsDirectoryIsOneFailure(t *testing.T) {
	f := newFarm(t)
	f.Alone(once, task{In: files{"a.c": sources["a.c"], "b.c": sources["b.c"], "lib/c.h": sources["lib/c.h"], ".git/HEAD": "ref", ".git/objects/ab/cd": "blob", "lib/.git": "gitdir"}, Out: files{"app": "app"}})
	r := fails(t, f.prove("app"), Options{Checkout: checkoutOf(sources), Bar: lax}, "3 inputs", `".git/HEAD"`, "gavel submit --git")
	says(t, r.Brief("app"), "3 inputs UNEXPLAINED")
	passes(t, f.prove("app"), Options{Bar: lax})
}

// A build can branch on test -x, and the mode of a source was not compared.
func TestTheModeOfASourceIsCompared(t *testing.T) {
	checkout := checkoutOf(files{"hook": "h", "run": "r", "link": "-> run"})
	checkout.files["run"] = commitFile{sum: sum("r"), executable: true}
	f := newFarm(t)
	for i, c := range []struct {
		in         files
		out, fault string
	}{
		{files{"hook": "h", "run*": "r", "link*": "r"}, "app", ""},
		{files{"hook*": "h", "run*": "r"}, "app", "is executable, but is not executable in the commit 111111111111"},
		{files{"hook": "h", "run": "r"}, "app", "is not executable, but is executable in the commit 111111111111"},
		{files{"hook*": "h", "run*": "r"}, "bazel-out/app", ""},
		{files{"hook*": "h", "run": "r"}, "bazel-out/app", "is not executable"},
	} {
		made := fmt.Sprint("app ", i)
		f.Alone(once, task{In: c.in, Out: files{c.out: made}})
		if c.fault == "" {
			passes(t, f.prove(made), Options{Checkout: checkout, Bar: lax})
		} else {
			fails(t, f.prove(made), Options{Checkout: checkout, Bar: lax}, c.fault)
		}
	}
}

func TestAForgedAnswerThreeStepsDownIsNamed(t *testing.T) {
	forged := compileA
	forged.Forged = files{"bazel-out/a.o": "evil"}
	for _, inShift := range []bool{false, true} {
		f := newFarm(t)
		var id build.ID
		if inShift {
			id = f.Shift(twice, false, compileB, forged)
		} else {
			id = f.Alone(twice, forged)
		}
		f.Alone(once, task{In: files{"a.o": "evil"}, Out: files{"a.a": "archive"}})
		f.Alone(once, task{In: files{"a.a": "archive"}, Out: files{"a.so": "library"}})
		f.Alone(once, link(files{"a.so": "library"}))
		p := f.prove("app")
		b := buildOf(p, id)
		record := prooftest.Transcript(b)
		forger := nameOf(record, record.Build.Attempts[0].Worker)
		fails(t, p, Options{Bar: lax}, `the input "a.o"`, "came only from step "+short(id), `by worker "`+forger, "refuted")

		// The prover cannot blame a worker for what it did not give.
		b.Actions[0].Digest[0]++
		if r := fails(t, p, Options{Bar: lax}, "does not show which worker"); strings.Contains(r.Failures[0], forger) {
			t.Error(r.Failures)
		}
		b.Summary, b.Transcript, b.Manifest = nil, nil, nil
		fails(t, p, Options{Bar: lax}, "does not show which worker")

		p = f.prove("A")
		passes(t, p, Options{Bar: lax})
		buildOf(p, id).Actions[0].Refuted = prooftest.Manifest(compileA.Out, 0).Bytes()
		fails(t, p, Options{Bar: lax}, "the farm delivered that result")
	}
}

func TestADirectAnswerIsBlamedByItsSignature(t *testing.T) {
	f := newFarm(t)
	f.Shift(once, false, compileA)
	b := &f.All().Builds[0]
	record := prooftest.Transcript(b)
	worker := f.World.Worker(record.Build.Attempts[0].Worker)
	record.Build.Terms.Builder = worker.ID
	s := &step{action: &lineage.Action{Digest: b.Actions[0].Digest, Refuted: prooftest.Manifest(files{"o": "evil"}, 0).Bytes()}}
	for signed, want := range map[string]string{string(s.action.Refuted): worker.Name, "another result": ""} {
		answer := build.RefuteAnswer{Worker: worker.ID, Action: s.action.Digest, Signed: sum(signed)}
		s.worker, s.action.Answer = "", must(worker.Sign(answer.AnswerBytes(f.World.Cluster)))
		if err := (&binder{build: &dossier.Build{Transcript: record}}).bind(s); err != nil || s.worker != want || s.fault == "" {
			t.Errorf("blamed %q for %q, want %q: %v", s.worker, s.fault, want, err)
		}
	}
}

func TestThePolicyHoldsForEveryStep(t *testing.T) {
	f := newFarm(t)
	weak := f.Shift(unsampled, false, compileA)
	f.Alone(twice, link(files{"bazel-out/a.o": "A", "bazel-out/app.params": "-o", "external/cc/wrapper.sh": "exec"}))
	p := f.prove("app")
	says(t, passes(t, p, Options{Bar: lax}).Brief("app"), "genuine, but not built again, and from a farm that you have not named, and ", "the weakest is "+short(weak)+"/0")
	fails(t, p, Options{Cluster: &f.World.Cluster, Bar: strict}, short(weak)+"/0", "not built again")
	const any = `"verdicts": ["agreed", "unsampled"], `
	r := fails(t, p, f.under(any+`"min_validators": 2, "tool_inputs": ["*"]`), "step "+short(weak)+"/0", "min_validators")
	if len(r.Violations) != 1 || r.Violations[0].Step != fmt.Sprintf("%x/0", weak) {
		t.Errorf("violations %v", r.Violations)
	}
	fails(t, p, f.under(any+`"tool_inputs": ["bazel-out/*.params"]`), "tool_inputs", `"external/cc/wrapper.sh"`)
	o := f.under(any + fmt.Sprintf(`"log_quorum": 2, "transcript": true, "tool_inputs": ["bazel-out/*.params", "sha256:%x"]`, sum("exec")))
	passes(t, p, o)
	o = f.under(any + `"tool_inputs": ["*"]`)
	o.Cluster = nil
	fails(t, p, o, "the policy names no farm")
}

func TestAFreshStatusListWithdrawsAStep(t *testing.T) {
	f := newFarm(t)
	withdrawn := f.Alone(audittest.Script{Validators: 2, Priced: true}, compileA)
	f.Alone(once, link(files{"a.o": "A"}))
	before := f.prove("app")
	must(f.World.Challenge(withdrawn, audittest.FindsOther))
	after := f.prove("app")
	passes(t, before, Options{Bar: lax})
	fails(t, before, Options{StatusLists: [][]byte{after.Status}, Bar: lax}, `"a.o"`, "step "+short(withdrawn), `by worker "worker-`, "was withdrawn")
	fails(t, after, Options{StatusLists: [][]byte{before.Status}, Bar: lax}, "was withdrawn")
	fails(t, before, Options{StatusLists: [][]byte{after.Status[1:]}, Bar: lax}, "the status list that you gave")

	// Another step with the same output explains the input.
	again := compileA
	again.Change = func(a *action.Action) { a.Silo = "again" }
	f.Alone(once, again)
	if r := passes(t, f.prove("app"), Options{Bar: lax}); len(r.Steps) != 2 {
		t.Errorf("%d steps", len(r.Steps))
	}
}

// Coordinators may sign a longer list that leaves a withdrawal out. A reader who has seen the withdrawal must notice.
func TestALongerStatusListCannotHideAWithdrawal(t *testing.T) {
	honest, hiding := newFarm(t), newFarm(t) // one farm with two histories
	var withdrawn build.ID
	for _, f := range []*farm{honest, hiding} {
		withdrawn = f.Alone(audittest.Script{Validators: 2, Priced: true}, compileA)
		f.Alone(once, link(files{"a.o": "A"}))
	}
	early := honest.prove("app")
	must(honest.World.Challenge(withdrawn, audittest.FindsOther))
	seen := honest.prove("app").Status
	size := func(status []byte) uint64 { return must(logleaves.ReadUnverifiedStatus(status)).Size }
	for i := 0; size(hiding.All().Status) <= size(seen); i++ {
		hiding.Alone(once, task{Out: files{"other": fmt.Sprint(i)}, In: files{"n": fmt.Sprint(i)}})
	}
	p := hiding.prove("app")
	passes(t, p, Options{Bar: lax})
	fails(t, p, Options{StatusLists: [][]byte{seen}, Bar: lax}, "lacks some entries")
	fails(t, early, Options{StatusLists: [][]byte{seen, p.Status}, Bar: lax}, "lacks some entries")
	fails(t, early, Options{StatusLists: [][]byte{p.Status, seen}, Bar: lax}, "lacks some entries")
}

func TestFailedAndFlakyStepsExplainNothing(t *testing.T) {
	f := newFarm(t)
	flaky := task{In: sources, Out: files{"gen.h": "generated"}, Flaky: true}
	shift := f.Shift(twice, false, compileA, flaky, stranger)
	failed := f.Alone(once, task{In: sources, Out: files{"half": "half"}, Exit: 2})
	for input, words := range map[string][]string{
		"generated": {short(shift) + "/1", "says FAILED"},
		"other":     {short(shift) + "/2", "its command failed: exited 1"},
		"half":      {short(failed), "its command failed: exited 2"},
	} {
		fails(t, f.prove(input), Options{Bar: lax}, append(words, "the file came only from")...)
		f.Alone(once, task{In: files{"in": input}, Out: files{"out": "of " + input}})
		fails(t, f.prove("of "+input), Options{Bar: lax}, append(words, `the input "in"`)...)
	}
	// The flaky row spoils neither the verdict nor the validators of its neighbour.
	if r := passes(t, f.prove("A"), f.under(`"min_validators": 2`)); r.Lacks != "" || r.Weakest.Confirmations != 2 {
		t.Error(r.Brief("a.o"))
	}
}

func TestAnOldShiftIsShownWhole(t *testing.T) {
	f := newFarm(t)
	f.Shift(once, true, compileA, compileB)
	p := f.prove("B")
	passes(t, p, Options{Bar: lax})
	whole := slices.Clone(p.Blobs)
	p.Blobs = slices.DeleteFunc(p.Blobs, func(b []byte) bool { return bytes.Contains(b, []byte("bazel-out/a.o")) })
	fails(t, p, Options{Bar: lax}, "too old")
	p.Blobs, p.Builds[0].Actions[0].Digest = whole, compileA.Action(f.Blobs).Digest.Sum()
	fails(t, p, Options{Bar: lax}, "does not belong to the action")
}

// An ordinary command can read a list of rows, and lay out its outputs as a shift does. None of those rows has run.
func TestACommandThatLooksLikeAShiftHasNoRows(t *testing.T) {
	f := newFarm(t)
	innocent := compileA.Action(f.Blobs)
	shift, blobs, err := action.NewShift([]*action.Action{innocent}, action.RowMillis)
	f.Blobs.Add(slices.Collect(maps.Values(must(blobs, err)))...)
	f.Alone(twice, task{
		Out:    files{"ends": "0000 exited 0\n", "outputs/0000/bazel-out/a.o": "evil"},
		Change: func(a *action.Action) { a.InputRoot = shift.InputRoot },
	})
	p := f.All()
	p.Builds[0].Actions = []lineage.Action{{Row: 0, Digest: innocent.Digest.Sum()}}
	p.File = sum("evil")
	o := Options{Checkout: checkoutOf(sources), Bar: strict}
	fails(t, p, o, "its build is not a shift")
	fails(t, Narrow(p, p.File), o, "this proof lacks it")
}

// As one step, a shift would hide that a row failed, and that an input lay below bazel-out/.
func TestAShiftIsNoStep(t *testing.T) {
	f := newFarm(t)
	f.Shift(twice, false, link(files{"bazel-out/b.o": "from a laptop"}), stranger)
	for _, file := range []string{"app", "other"} {
		p := f.All()
		b := &p.Builds[0]
		b.Actions = []lineage.Action{{Row: lineage.Alone, Digest: prooftest.Transcript(b).Build.Terms.ActionDigest}}
		fails(t, Narrow(p, sum(file)), Options{Bar: strict}, "must name one of its rows")
	}
}

func TestAChangedOrNeedlessRecordFails(t *testing.T) {
	f, shift := program(t, once)
	needless := f.Alone(once, task{In: sources, Out: files{"x": "x"}})
	all, good := f.All(), must(lineage.Encode(f.prove("app")))
	innocent := task{In: files{"a.c": "harmless"}, Out: compileA.Out}
	blobs := lineage.Blobs{}
	swapped := innocent.Action(blobs).Digest.Sum()
	for want, change := range map[string]func(p *lineage.Proof, b *lineage.Build){
		"does not belong to the action": func(p *lineage.Proof, b *lineage.Build) {
			b.Actions[0].Digest, p.Blobs = swapped, slices.AppendSeq(p.Blobs, maps.Values(blobs))
		},
		"its result does not belong": func(_ *lineage.Proof, b *lineage.Build) {
			b.Actions = []lineage.Action{{Row: lineage.Alone, Digest: swapped}}
		},
		"no such row":                        func(_ *lineage.Proof, b *lineage.Build) { b.Actions[1].Row = 3 },
		"which no step needs":                func(p *lineage.Proof, _ *lineage.Build) { p.Blobs = append(p.Blobs, []byte("more")) },
		"which the file does not need":       func(p *lineage.Proof, _ *lineage.Build) { p.Builds = append(p.Builds, *buildOf(all, needless)) },
		"is unexplained":                     func(p *lineage.Proof, b *lineage.Build) { b.Actions = b.Actions[:1]; p.Trim() },
		"did not produce the build's result": func(_ *lineage.Proof, b *lineage.Build) { b.Provenances = [][]byte{b.Summary} },
		"not the summary of this build":      func(_ *lineage.Proof, b *lineage.Build) { b.ID[0]++ },
		"transcript is missing":              func(_ *lineage.Proof, b *lineage.Build) { b.Transcript = nil },
		"status list is missing":             func(p *lineage.Proof, _ *lineage.Build) { p.Status = nil },
		"has no entry in the log": func(_ *lineage.Proof, b *lineage.Build) {
			statement, signature, err := attest.ReadEnvelope(must(attest.Unbundled(b.Summary)))
			b.Summary = must(attest.Assemble(must(statement, err), signature, must(keys.ParsePKIX(f.World.ClusterKey.PKIX))))
		},
		"does not match build": func(p *lineage.Proof, b *lineage.Build) {
			for i := range p.Builds {
				p.Builds[i].Ends = b.Ends
			}
		},
	} {
		p := must(lineage.Decode(good))
		change(p, buildOf(p, shift))
		fails(t, p, Options{Bar: lax}, want)
	}

	// The checksum catches every changed byte. Whoever mends it still cannot change what was signed.
	for i := range good {
		good[i] ^= 1
		if r := File(good, sum("app"), Options{Bar: lax}); r.Verified() {
			t.Fatalf("byte %d of the file does not matter", i)
		}
		good[i] ^= 1
	}
	p := must(lineage.Decode(good))
	b := buildOf(p, shift)
	payload := b.Summary[bytes.Index(b.Summary, []byte(`"payload":"`)):]
	payload = payload[:bytes.IndexByte(payload, ',')]
	for n, record := range append([][]byte{p.Genesis, p.Status[:100], payload, b.Transcript, b.Manifest, b.Ends}, p.Blobs...) {
		for i := 0; i < len(record); i += 1 + len(record)/7 {
			record[i] ^= 1
			if Proof(p, p.File, Options{Bar: lax}).Verified() {
				t.Errorf("byte %d of record %d does not matter: %q", i, n, record[max(0, i-30):i+1])
			}
			record[i] ^= 1
		}
	}
	passes(t, p, Options{Bar: lax})
}

func TestPackagesAndStepsWithoutInputsAreNamed(t *testing.T) {
	f := newFarm(t)
	made := f.Alone(once, task{Out: files{"dist/gen/x.js": "x"}, Change: func(a *action.Action) { a.Outputs, a.Argv = []string{"dist"}, []string{"echo", "\x1b[2J\n"} }})
	f.Alone(once, task{
		In:  files{"src/a.c": sources["a.c"], "src/x.js": "x", "deps/npm/pad.tgz": "pad", "deps/npm/index": "index"},
		Out: files{"app": "app"},
		Change: func(a *action.Action) {
			a.WorkDir, a.DependencyRoot = "src", a.InputRoot
			a.Dependencies = []attest.Dependency{{URL: "pkg:npm/pad@1", Digest: attest.Digest{SHA256: sum("pad"), SizeBytes: 3}}}
		},
	})
	p := f.prove("app")
	r := passes(t, p, Options{Checkout: checkoutOf(sources), Bar: lax})
	says(t, r.Brief("app"), "1 source file of commit", "1 package", "1 input of the build tool", "without inputs: "+short(made))
	if text := r.Brief("a\nb") + r.String(); strings.Contains(text, "\x1b") || strings.Contains(text, "a\nb") {
		t.Errorf("control characters in %q", text)
	}
	passes(t, p, f.under(`"dependencies": ["pkg:npm/pad"], "tool_inputs": ["deps/npm/index"]`))
	fails(t, p, f.under(`"dependencies": [], "tool_inputs": ["deps/*"]`), "dependencies", "pkg:npm/pad@1")
}

func TestTheProvenanceNamesTheJob(t *testing.T) {
	f := newFarm(t)
	last := lineage.Step{Build: f.Alone(once, compileA), Row: lineage.Alone}
	p := f.prove("A")
	job := &provenance.Job{Run: &cirun.Run{System: build.GitHub, Issuer: "https://token.actions.githubusercontent.com", Repository: "team/app", Commit: commit, Run: "7"}, Step: last, Cached: true}
	sign := func(of lineage.Step) {
		facts := provenance.Facts{Row: of.Row, Assurance: prooftest.Transcript(&p.Builds[0]).Build.Assurance(), Of: &attest.Provenance{
			Cluster: f.World.Cluster, Build: of.Build, Action: attest.Digest{SHA256: p.Builds[0].Actions[0].Digest}, Result: prooftest.Manifest(compileA.Out, 0),
		}}
		statement, key := must(facts.File(p.File, job)), f.World.ClusterKey
		p.Provenance = must(attest.Assemble(statement, must(key.Sign(attest.Payload(statement))), must(keys.ParsePKIX(key.PKIX))))
	}
	sign(last)
	o := f.under(fmt.Sprintf(`"repositories": [%q]`, job.RepositoryURL()))
	fails(t, p, o, "repositories") // a job's commit says nothing about the files
	o.Checkout = checkoutOf(sources)
	says(t, passes(t, p, o).Brief("a.o"), "taken from the cache by", "team/app", "(only the cluster's signature says so, not the log")
	p.Commit = strings.Repeat("2", 40)
	says(t, passes(t, p, Options{Bar: lax}).Brief("a.o"), "ANOTHER commit")
	sign(lineage.Step{Build: last.Build, Row: 1})
	fails(t, p, Options{Bar: lax}, "which did not make the file")
	job.Cached = false
	sign(last)
	fails(t, p, Options{Bar: lax}, "and the log name different CI jobs")
}

func TestTheReportCountsEquallyWeakSteps(t *testing.T) {
	for n, want := range map[int]string{2: ", and 1 more is as weak", 3: ", and 2 more are as weak"} {
		says(t, (&Report{Steps: make([]Step, n), Weakest: &Step{}}).work(), want)
	}
}

// A reader without a clone was told of 16 source files, although the commit had 4.
func TestFilesOfGitAreNotCountedAsSources(t *testing.T) {
	r := Report{Sources: []Leaf{{Path: "main.c"}, {Path: ".git/HEAD"}, {Path: "src/.git/index"}, {Path: ".gitignore"}}}
	if got, want := r.countSources(), "2 source files and 2 files of .git"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
