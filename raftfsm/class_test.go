package raftfsm

import (
	"fmt"
	"testing"

	"gavel/raftfsm/build"
)

// redeclare registers all workers again, each with the class that it is given.
func (f *farm) redeclare(class func(i int) string) {
	f.t.Helper()
	for i, k := range f.workers {
		w, _ := f.state().Worker(build.AccountID(k))
		f.must(f.command(k, build.TypeRegister, &build.Register{
			Key: k, Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: class(i), Platforms: w.Platforms, Slots: w.Slots,
		}))
	}
}

// A result can still be challenged after every machine has got another stamp.
func TestChallengeComparesClassesWithoutStamps(t *testing.T) {
	stamped := func(class string) func(int) string {
		return func(i int) string { return build.Stamped(class, fmt.Sprint(i)) }
	}
	f, m, _ := oldResultUnder(t, 8, build.RulesAssured)
	f.redeclare(stamped("linux/amd64/host-other"))
	f.refused(build.CodeTooFew, f.command(f.requesters[1], build.TypeChallenge, m))
	f.redeclare(stamped("linux/amd64"))
	if b := f.contest(f.requesters[1], m, honest); b.Verdict != build.Upheld {
		t.Errorf("verdict %v: %s", b.Verdict, b.Reason)
	}

	f, m, _ = oldResultUnder(t, 8, build.RulesGuarded)
	f.redeclare(stamped("linux/amd64"))
	f.refused(build.CodeTooFew, f.command(f.requesters[1], build.TypeChallenge, m))
}
