package worker

import (
	"context"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

var oldTools, newTools = tools{"linux/host-1", "old"}, tools{"linux/host-2", "new"}

const oldClass, newClass = "linux/host-1/tools-old", "linux/host-2/tools-new"

// stampedBench is a worker with oldTools, on a farm under the newest rules.
func stampedBench(t *testing.T, change func(*Config)) *bench {
	b := newBench(t, change)
	b.tools.Store(&oldTools)
	b.restartStamped()
	return b
}

func (b *bench) restartStamped() {
	b.restart()
	b.w.storeDuties(&gavelv1.Assignments{Registered: true, Rules: uint32(build.NewestRules)})
}

// classes returns the class that the farm has now, and those under which it has recorded commitments.
func (f *fakeFarm) classes() (now string, committed []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.commands {
		switch m := c.payload.(type) {
		case *build.Register:
			now = m.Class
		case *build.Commit:
			committed = append(committed, now)
		}
	}
	return now, committed
}

func (b *bench) awaitClass(want string) {
	b.t.Helper()
	b.farm.await(b.t, "the class "+want, func() bool { now, _ := b.farm.classes(); return now == want })
}

// recordedClass returns the class of the last commitment, and checks that its statement names the same.
func (b *bench) recordedClass(l assignment) string {
	b.t.Helper()
	_, committed := b.farm.classes()
	class, o := committed[len(committed)-1], b.opening(b.commits()[len(committed)-1])
	kept, err := b.w.kept.readResult(l.id)
	m := kept.manifest
	if err != nil {
		b.t.Fatal(err)
	}
	statement, err := b.w.executor.attester.statement(&Job{Build: l.build, Builder: l.builder, class: class}, &Product{Action: b.action, Manifest: m}, o)
	if err != nil || keys.Verify(b.signer.Public, attest.Payload(statement), o.Signature) != nil {
		b.t.Errorf("the farm has recorded %s, and the statement names another class (%v)", class, err)
	}
	return class
}

func (b *bench) build(name string) assignment {
	b.t.Helper()
	l := b.parsed(b.assignment(name, true))
	if err := b.w.executor.serve(b.t.Context(), l); err != nil {
		b.t.Fatal(err)
	}
	return l
}

func TestClassFollowsToolsAndRules(t *testing.T) {
	b := newBench(t, nil)
	b.tools.Store(&oldTools)
	b.restart()
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true, Rules: uint32(build.RulesGuarded)}
	b.awaitClass("linux/host-1")
	b.tools.Store(&newTools)
	b.awaitClass("linux/host-2")
	b.farm.feed <- &gavelv1.Assignments{Registered: true, Rules: uint32(build.RulesAssured)}
	b.awaitClass(newClass)
	if n := len(b.farm.of(build.TypeRegister)); n != 3 {
		t.Errorf("%d registrations, want 3", n)
	}
}

// The worker has not looked at its tools since they changed, and the farm still has the old class.
func TestBuildAfterAChangeHasTheNewClass(t *testing.T) {
	b := stampedBench(t, nil)
	if got := b.recordedClass(b.build("before")); got != oldClass {
		t.Errorf("recorded under %s", got)
	}
	b.tools.Store(&newTools)
	if got := b.recordedClass(b.build("after")); got != newClass {
		t.Errorf("recorded under %s", got)
	}
}

func TestBuildDuringAChangeHasNeitherClass(t *testing.T) {
	b := stampedBench(t, nil)
	b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
		b.tools.Store(&newTools)
		b.awaitClass(newClass) // the new class does not wait for a long build
		return writeOutputs(s, "mixed")
	}
	b.loop()
	b.awaitClass(oldClass)
	if got := b.recordedClass(b.build("during")); got == newClass || !strings.HasPrefix(got, "linux/host-2/tools-") || b.runner.count() != 1 {
		t.Errorf("recorded under %s after %d runs", got, b.runner.count())
	}
	b.awaitClass(newClass)
}

func TestResultKeepsItsClassOverARestart(t *testing.T) {
	b := stampedBench(t, nil)
	b.build("finished")
	b.tools.Store(&newTools)
	b.restartStamped()
	b.loop()
	b.awaitClass(newClass)
	if got := b.recordedClass(b.build("finished")); got != oldClass || b.runner.count() != 1 {
		t.Errorf("recorded under %s after %d runs", got, b.runner.count())
	}
	b.awaitClass(newClass)
}

func TestResultOfOtherToolsIsNotSold(t *testing.T) {
	b := stampedBench(t, func(c *Config) { c.FinishedPrice = new(Amount(1)) })
	b.build("finished")
	c := call{auction: id("auction"), build: id("next"), action: b.action.Digest.Sum(), reserve: 10}
	for _, now := range []tools{oldTools, newTools} {
		b.tools.Store(&now)
		if sells, err := b.w.bidder.offer(c); err != nil || sells != (now == oldTools) {
			t.Errorf("with the %s tools it sells: %v (%v)", now.stamp, sells, err)
		}
	}
}

func TestPoolRefusesTheNewClass(t *testing.T) {
	b := stampedBench(t, nil)
	b.farm.answer = func(_ build.Type, m wire.Record) error {
		if r, ok := m.(*build.Register); ok && r.Class != oldClass {
			return refusal(build.CodeNotAllowed)
		}
		return nil
	}
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true, Rules: uint32(build.NewestRules), Draining: true}
	b.awaitClass(oldClass)
	b.tools.Store(&newTools)
	b.farm.await(t, "the withdrawn offer", func() bool { return len(b.farm.of(build.TypeUpdate)) == 1 })
	if u := b.farm.of(build.TypeUpdate)[0].(*build.Update); len(u.Platforms) != 0 || !u.Draining {
		t.Errorf("it says %+v", u)
	}
	b.build("refused")
	if len(b.commits()) != 0 || len(b.farm.of(build.TypeAbandon)) != 1 {
		t.Error("a result of the new tools is not given up")
	}
	b.tools.Store(&oldTools)
	b.farm.await(t, "the offer", func() bool { return len(b.farm.of(build.TypeRegister)) == 2 })
	if r := b.farm.of(build.TypeRegister)[1].(*build.Register); !slices.Equal(r.Platforms, []string{"host"}) {
		t.Errorf("it offers %v", r.Platforms)
	}
}

// Records of data format 9 have a boolean where the flags are.
func TestAttemptRecordOfFormat9(t *testing.T) {
	raw := wire.Encode(&attemptRecord{})
	raw[64] = 1
	var r attemptRecord
	if err := wire.Decode(raw, &r); err != nil || !r.Builder || r.Class != "" {
		t.Errorf("read as %+v (%v)", r, err)
	}
}
