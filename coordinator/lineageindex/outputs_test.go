package lineageindex

import (
	"fmt"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Many targets make the same bytes. A query by the digest lists only the newest, and the gate needs the step of one path.
func TestAnOutputIsFoundByItsPath(t *testing.T) {
	f := newFakeFarm(t)
	dir := func(i int) string { return fmt.Sprintf("bazel-out/k8-fastbuild/bin/%d/", i) }
	for i := range 3 * maxOfOwner {
		f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"same", "same"}, dir: dir(i)})
	}
	f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"new", "same"}, forged: []string{"same", "same"}, dir: "main/" + dir(0)})
	x := f.index()
	for path, want := range map[string][2]int{dir(0) + "out0": {1, 1}, dir(0) + "out1": {2, 0}, dir(1) + "out1": {1, 0}, dir(1) + "other": {0, 0}} {
		var upheld, refuted int
		for _, m := range must(x.makers((lineage.Output{Path: path, Sum: sumOf("same")}).Name(), build.ID{1}, func(owner) bool { return true })) {
			if m.Refuted {
				refuted++
			} else {
				upheld++
			}
		}
		if [2]int{upheld, refuted} != want {
			t.Errorf("%s has %d upheld and %d refuted makers, want %v", path, upheld, refuted, want)
		}
	}
}

// Colluders on a panel gave a forged early answer the verdict "does not reproduce", and so no index knew that Bazel had got it.
func TestADisputedAnswerIsFoundOnlyByItsPath(t *testing.T) {
	const dir = "bazel-out/k8-fastbuild/bin/"
	f := newFakeFarm(t)
	f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"right"}, forged: []string{"old"}, dir: dir})
	f.builds[0].Build.Verdict = build.EnvironmentDependent
	x := f.index()
	makers := func(name lineage.Sum) []maker {
		return must(x.makers(name, build.ID{1}, func(owner) bool { return true }))
	}
	byPath := makers((lineage.Output{Path: dir + "out0", Sum: sumOf("old")}).Name())
	if len(byPath) != 1 || !byPath[0].Refuted || byPath[0].Assurance.Verdict != assurance.NotReproducible || len(makers(sumOf("old"))) > 0 {
		t.Errorf("by its path the answer has the makers %+v, and by its digest %+v", byPath, makers(sumOf("old")))
	}
}

// Bazel keeps a log from an earlier run, and no result lists it.
func TestADeclaredLogIsFoundByItsPath(t *testing.T) {
	const dir = "bazel-out/k8-fastbuild/bin/"
	f := newFakeFarm(t)
	f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"right"}, forged: []string{"wrong"}, dir: dir, logs: []string{dir + "build.log"}})
	x := f.index()
	for name, want := range map[lineage.Output]int{lineage.LogAt(dir + "build.log"): 1, lineage.LogAt(dir + "out0"): 0, {Path: dir + "build.log"}: 0} {
		if found := must(x.makers(name.Name(), build.ID{1}, func(owner) bool { return true })); len(found) != want || want == 1 && found[0].Refuted {
			t.Errorf("%v has the makers %+v, want %d", name, found, want)
		}
	}
}
