package resultcheck

import (
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
)

// vouched returns a confirmed result that so many machines got.
func vouched(machines int) assurance.Assurance {
	return assurance.Assurance{Verdict: assurance.Reproduced, Validators: 2, Confirmations: machines - 1, Count: assurance.Count{Machines: machines, Operators: 1}}
}

func TestTheDemandReachesEachAnswerAndTheStepsBelow(t *testing.T) {
	f := newFakeFarm()
	lib := f.run("compile", files{"lib.c": "source"}, files{"lib": "L"}, vouched(2))
	lib.Outvoted = []string{"worker-3"}
	q := answers(f.run("link", files{"lib": "L"}, files{"app": "A"}, vouched(4)))
	q.Bar.Validators = 1
	if r := f.wants(t, q, ""); r.Count.Machines != 2 || len(r.Outvoted["worker-3"]) != 1 {
		t.Errorf("the count is %v, and the outvoted workers are %v", r.Count, r.Outvoted)
	}
	q.Bar.Validators = 2
	f.wants(t, q, "weak app with lib")
	q.Answers = append(q.Answers, lib.answer())
	if r := f.wants(t, q, "weak lib, weak app with lib"); r.Count.Machines != 2 {
		t.Errorf("with a weak step the count is %v", r.Count)
	}

	f.run("compile", files{"lib.c": "source"}, files{"lib": "L"}, vouched(2))
	f.wants(t, q, "weak lib, weak app with lib") // two builds do not add up
	f.run("compile", files{"lib.c": "source"}, files{"lib": "L"}, vouched(3))
	if r := f.wants(t, q, ""); r.Count.Machines != 3 {
		t.Errorf("after a stronger run the count is %v", r.Count)
	}
}

func TestTheDemandReachesTheStepsOfEarlierBuildsInTheGraph(t *testing.T) {
	s := newScene()
	s.Bar.Validators = 2
	s.compile(vouched(2))
	s.got(s.run("link", files{bin + "lib": "L"}, files{bin + "app": "A"}, vouched(3)))
	s.wants(t, "weak lib, weak app with lib")
	s.accepted = []string{"//:lib"}
	s.wants(t, "excused //:lib 1")
	s.accepted = nil
	s.compile(vouched(3))
	s.wants(t, "")
}

func TestATestMeetsTheDemandByTheMachinesThatGotItsStatus(t *testing.T) {
	for runs, want := range map[string]string{"ppfppp": "flaky a_test", "ppfppf": "weak a_test"} {
		f := newFakeFarm()
		s := f.run("a_test", nil, nil, varying)
		for i, status := range runs {
			result := prooftest.Manifest(nil, map[rune]uint32{'f': 1}[status])
			voucher := assurance.Voucher{Party: string(rune('a' + i%3))}
			s.Runs = append(s.Runs, lineage.Run{Worker: build.ID{byte(1 + i%3)}, Voucher: voucher, Digest: build.RowDigest(s.action, sumOf(result))})
		}
		q := answers(s)
		q.Bar.Validators = 2
		f.wants(t, q, want)
	}
}

func TestATestThatRanOnceStandsBesideTheCount(t *testing.T) {
	f := newFakeFarm()
	f.run("link", nil, files{"app": "A"}, vouched(3))
	test := f.run("a_test", files{"app": "A"}, nil, unsampled)
	test.Once = true
	q := answers(test)
	q.Bar.Validators = 2
	if r := f.wants(t, q, "once a_test"); r.Count.Machines != 3 {
		t.Errorf("the count is %v", r.Count)
	}
}
