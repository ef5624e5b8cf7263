package resultcheck

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
)

// uncounted is the bar of the tests of flaky runs, which name no parties.
var uncounted = requirement.Bar{Lax: true}

func answers(of ...*fakeStep) (q Question) {
	for _, s := range of {
		q.Answers = append(q.Answers, s.answer())
	}
	return q
}

func TestEachAnswerIsJudgedWithItsInputs(t *testing.T) {
	for name, c := range map[string]struct {
		lib      assurance.Assurance
		answered bool // the invocation got lib too, and not only app
		want     string
	}{
		"all are confirmed":             {confirmed, true, ""},
		"an unsampled answer":           {unsampled, true, "weak lib, weak app with lib"},
		"an unsampled earlier step":     {unsampled, false, "weak app with lib"},
		"a warm answer":                 {onlyWarm, true, "weak lib, weak app with lib"},
		"the cause comes first":         {varying, true, "varies lib, varies app with lib"},
		"a withdrawn answer":            {withdrawn, true, "refuted lib, refuted app with lib"},
		"a withdrawn earlier step":      {withdrawn, false, "refuted app with lib"},
		"a result without confirmation": {assurance.Assurance{Verdict: assurance.Reproduced, Validators: 2}, true, "weak lib, weak app with lib"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeFarm()
			lib := f.run("compile", files{"lib.c": "source"}, files{"lib": "L"}, c.lib)
			q := answers(f.run("link", files{"lib": "L"}, files{"app": "A"}, confirmed))
			if c.answered {
				q.Answers = append(q.Answers, lib.answer())
			}
			f.wants(t, q, c.want)
		})
	}
}

// gavel confirm FILE repeats a weak step, and the gate must then see the new run.
func TestALaterRunOfTheActionDecidesAWeakAnswer(t *testing.T) {
	f := newFakeFarm()
	weak := f.run("compile", nil, files{"lib": "L"}, unsampled)
	f.run("other", nil, files{"lib": "L"}, confirmed)
	f.wants(t, answers(weak), "weak lib") // equal bytes of another action confirm nothing

	f = newFakeFarm()
	weak = f.run("compile", nil, files{"lib": "L"}, unsampled)
	f.run("compile", nil, files{"lib": "L"}, confirmed)
	f.wants(t, answers(weak), "")

	f = newFakeFarm()
	f.wants(t, answers(f.run("compile", nil, files{"lib": "F"}, unsampled), f.run("compile", nil, files{"lib": "L"}, confirmed)), "refuted lib")
}

func TestAForgedAnswerSpoilsWhatWasBuiltFromIt(t *testing.T) {
	f := newFakeFarm()
	f.run("older", nil, files{"lib": "old"}, confirmed) // the forgery is a verified file too
	lib := f.run("compile", nil, files{"lib": "new", "map": "M"}, confirmed)
	q := answers(f.run("pack", files{"app": "A"}, files{"zip": "Z"}, confirmed), f.run("link", files{"lib": "old"}, files{"app": "A"}, confirmed),
		f.run("print", files{"map": "M"}, files{"text": "T"}, confirmed))
	f.wants(t, q, "")
	q.Answers = append(q.Answers, lib.early(files{"lib": "old", "map": "M"}))
	f.wants(t, q, "refuted lib map, refuted zip with lib, refuted app with lib")
	q.Answers[3].Early.Held = true
	f.wants(t, q, "varies lib map")

	q.Answers = q.Answers[:3]
	q.Uploads = []Upload{{Outputs: []string{"lib"}}}
	f.wants(t, q, "uploaded lib")
	q.Uploads[0].Withdrawn = true
	q.Uploads[0].Wrong = map[lineage.Sum]string{sha256.Sum256([]byte("old")): "lib"}
	f.wants(t, q, "refuted lib, refuted zip with lib, refuted app with lib")
}

// An answer held the time of day, and the rebuilds agreed on the next second. The gate called its copy refuted.
func TestTheCopyOfAVaryingAnswerIsNotRefuted(t *testing.T) {
	f := newFakeFarm()
	stamp := f.run("date", nil, files{"stamp": "second 2"}, confirmed)
	f.refute(files{"stamp": "second 1"}).Step = stamp.Step
	f.refute(files{"tool": "forged"})
	outvoted := stamp.early(files{"stamp": "second 1"})
	outvoted.Early.Held = true
	copied := f.run("copy", files{"stamp": "second 1"}, files{"copy": "C"}, confirmed)
	f.wants(t, Question{Answers: []Answer{outvoted, copied.answer()}}, "varies stamp, varies copy with stamp")

	packed := f.run("pack", files{"copy": "C", "tool": "forged"}, files{"zip": "Z"}, confirmed)
	f.wants(t, Question{Answers: []Answer{outvoted, packed.answer()}}, "varies stamp, refuted zip with tool")
	f.wants(t, answers(copied), "refuted copy with stamp") // nothing shows that the action varies
}

// In a farm of four, a worker answered early that a failing test passed. No panel could convict it, so the test counted as flaky.
func TestATestNeedsAnotherMachineWithItsStatus(t *testing.T) {
	failed := confirmed
	failed.Failed = true
	warmVarying := varying
	warmVarying.Warm = true
	ofEight := func(a assurance.Assurance) assurance.Assurance { // two of the eight may collude
		a.Draw = assurance.NewDraw(8, 2, 250_000, 100_000)
		return a
	}
	for name, c := range map[string]struct {
		is   assurance.Assurance
		runs string // of the workers 1, 2, 3, 1, 2, 3: p for passed, f for failed
		how  string // early, slashed or once
		want string
	}{
		"a steady test":                       {confirmed, "ppp", "", ""},
		"a steady failure":                    {failed, "fff", "", ""},
		"a lie that is repeated":              {failed, "pffpff", "early", "refuted a_test"},
		"a liar that backs down":              {failed, "pfffff", "early", "refuted a_test"},
		"a recheck of another machine passes": {failed, "pffffp", "early", "flaky a_test"},
		"but the worker is convicted":         {failed, "pffffp", "slashed", "refuted a_test"},
		"a flaky failure":                     {failed, "pffpff", "", "flaky a_test"},
		"two machines pass":                   {varying, "ppffpf", "", "flaky a_test"},
		"one machine passes":                  {varying, "pf", "", "varies a_test"},
		"two machines pass, but warm":         {warmVarying, "ppffpf", "", "varies a_test"},
		"unsampled":                           {unsampled, "p", "", "weak a_test"},
		"a liar and its accomplice":           {ofEight(failed), "ppfppf", "early", "refuted a_test"},
		"they back down":                      {ofEight(varying), "ppffff", "", "varies a_test"},
		"more pass than can collude":          {ofEight(failed), "ppfffp", "early", "flaky a_test"},
		"the verdict confirms the status":     {ofEight(confirmed), "ppfppf", "early", "flaky a_test"},
		"once, as ordered":                    {unsampled, "p", "once", "once a_test"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeFarm()
			s := f.run("a_test", nil, nil, c.is)
			results := map[rune]*build.Manifest{'p': prooftest.Manifest(nil, 0), 'f': prooftest.Manifest(nil, 1)}
			for i, r := range c.runs {
				s.Runs = append(s.Runs, lineage.Run{Worker: build.ID{byte(1 + i%3)}, Digest: build.RowDigest(s.action, sumOf(results[r]))})
			}
			s.Once = c.how == "once"
			if c.is.Failed {
				s.Result = results['f']
			}
			a := s.answer()
			if c.how == "early" || c.how == "slashed" {
				a = s.early(nil)
				a.Early.Slashed = c.how == "slashed"
			}
			f.wants(t, Question{Answers: []Answer{a}, Bar: uncounted}, c.want)
		})
	}
}

func TestTheInputsOfATestCountAlsoIfItRanOnce(t *testing.T) {
	f := newFakeFarm()
	f.run("link", nil, files{"app": "A"}, unsampled)
	test := f.run("a_test", files{"app": "A"}, nil, unsampled)
	test.Once = true
	f.wants(t, answers(test), "weak a_test with app")
}

func TestAnAnswerMustComeFromItsOwnAction(t *testing.T) {
	f := newFakeFarm()
	a := f.run("compile", nil, files{"lib": "L"}, confirmed).answer()
	a.Action = lineage.Sum{1}
	f.wants(t, Question{Answers: []Answer{a}}, "incomplete: ran a different action")
	f.wants(t, Question{Answers: []Answer{{Step: a.Step}}}, "incomplete: no evidence")
}

// A program that a local command had linked was not named if only a test read it.
func TestWithoutAGraphUnexplainedRunfilesAreNamed(t *testing.T) {
	f := newFakeFarm()
	f.run("link", nil, files{bin + "app": "A"}, confirmed)
	explained := f.run("a_test", files{bin + "a_test.runfiles/main/app": "A"}, nil, confirmed)
	local := f.run("b_test", files{bin + "b_test.runfiles/main/tool": "T", bin + "b_test.runfiles/main/data": "D"}, nil, confirmed)
	if report := f.wants(t, answers(explained, local), ""); !slices.Equal(report.Unexplained, []string{bin + "b_test.runfiles"}) {
		t.Errorf("the unexplained inputs are %q", report.Unexplained)
	}
}

func TestWithoutAGraphAnUnexplainedInputIsNamedAtEachPath(t *testing.T) {
	f := newFakeFarm()
	generate := f.run("generate", files{bin + "tool": "T", bin + "tool.runfiles/main/tool": "T"}, files{bin + "a": "A"}, confirmed)
	pack := f.run("pack", files{bin + "twin": "T"}, files{bin + "zip": "Z"}, confirmed)
	test := f.run("a_test", files{bin + "a_test.runfiles/main/tool": "T"}, nil, confirmed)
	want := []string{bin + "a_test.runfiles", bin + "tool", bin + "tool.runfiles", bin + "twin"}
	if report := f.wants(t, answers(generate, pack, test), ""); !slices.Equal(report.Unexplained, want) {
		t.Errorf("the unexplained inputs are %q, want %q", report.Unexplained, want)
	}
}

func TestWithoutAGraphGeneratedInputsAreNamed(t *testing.T) {
	f := newFakeFarm()
	f.run("compile", nil, files{bin + "lib": "L"}, confirmed)
	in := files{bin + "lib": "L", bin + "signed": "S", bin + "app-2.params": "P", bin + "script": "sh", "script.sh": "sh", "bazel-out/stable-status.txt": "v1"}
	report := f.wants(t, answers(f.run("pack", in, files{bin + "zip": "Z"}, confirmed)), "")
	if !slices.Equal(report.Unexplained, []string{bin + "signed"}) {
		t.Errorf("the unexplained inputs are %q", report.Unexplained)
	}
}

// A flaky test ends without a panel, so on a large farm it never runs on more machines than may collude.
func TestATestIsFlakyIfEachDrawnMachinePassedItOnce(t *testing.T) {
	large := varying
	large.Draw = assurance.NewDraw(100, 2, 250_000, 100_000)
	for runs, want := range map[string]string{"ppfppp": "flaky a_test", "ppfpff": "varies a_test"} {
		f := newFakeFarm()
		s := f.run("a_test", nil, nil, large)
		for i, status := range runs {
			result := prooftest.Manifest(nil, uint32(strings.IndexRune("pf", status)))
			s.Runs = append(s.Runs, lineage.Run{Worker: build.ID{byte(1 + i%3)}, First: i < 3, Digest: build.RowDigest(s.action, sumOf(result))})
		}
		q := answers(s)
		q.Bar = uncounted
		f.wants(t, q, want)
	}
}
