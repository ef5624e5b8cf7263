package lineageindex

import (
	"context"
	"errors"
	"slices"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// producersFor returns what the account 1 is told about a file, if all accounts are in its team.
func producersFor(t *testing.T, f *fakeFarm, content string, beside ...lineage.Step) []producer {
	s := withPeer(t, func(context.Context) error { return errors.New("no answer") })
	s.Index = f.index()
	q, file := s.ask(t.Context(), build.ID{1}), sumOf(content)
	for account := range byte(9) {
		q.owners[owner{Account: build.ID{account}}] = own
	}
	found := map[lineage.Sum][]producer{file: nil}
	for _, m := range must(s.Index.makers(file, q.caller, func(owner) bool { return true })) {
		found[file] = append(found[file], producer{maker: m})
	}
	q.beside = beside
	if err := q.relate(found, must(q.addBeside(found))); err != nil {
		t.Fatal(err)
	}
	return must(q.choose(file, found[file]))
}

func TestWhoseAProducerIs(t *testing.T) {
	f := newFakeFarm(t)
	made := func(o order, from, to string) lineage.Step {
		s := &fakeStep{inputs: map[string]string{"in": from}, outputs: []string{to}}
		f.settle(o, s)
		return s.Step
	}
	mine, twin := made(order{account: 1, worker: 1, unsampled: true}, "a", "{}"), made(order{account: 2, worker: 1}, "a", "{}")
	near, unrelated := made(order{account: 3, worker: 1}, "b", "{}"), made(order{account: 4, worker: 1}, "c", "{}")
	var steps []lineage.Step
	var distances []int
	for _, p := range producersFor(t, f, "{}", made(order{account: 3, worker: 1}, "{}", "app")) {
		steps, distances = append(steps, p.Step), append(distances, p.distance())
	}
	if !slices.Equal(steps, []lineage.Step{twin, mine, near, unrelated}) || !slices.Equal(distances, []int{0, 0, 1, 2}) {
		t.Errorf("the producers %v have the distances %v", steps, distances)
	}
}

func TestANamedStepIsNeverLeftOut(t *testing.T) {
	f := newFakeFarm(t)
	for range 3 * maxOfOwner {
		f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"x"}})
	}
	named := f.steps[maxOfOwner].Step
	is := func(p producer) bool { return p.Step == named }
	if slices.ContainsFunc(producersFor(t, f, "x"), is) || !slices.ContainsFunc(producersFor(t, f, "x", named), is) {
		t.Error("the step must be listed if it is named, and only then")
	}
}
