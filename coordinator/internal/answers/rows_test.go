package answers

import (
	"path/filepath"
	"slices"
	"testing"

	"gavel/raftfsm/build"
)

// A hit counts for its row and its account alone, after a restart too, until it is forgotten.
func TestHitsAreKeptByRow(t *testing.T) {
	path := filepath.Join(t.TempDir(), "answers.db")
	b, alice, bob := open(t, path), build.ID{1}, build.ID{2}
	var all []Row
	for i := range 2*forgetRows + 2 {
		all = append(all, Row{build.ID{byte(i >> 8)}, i%256 - 1})
		b.noteRow(alice, all[i], int64(i%2)*48*hourMillis)
	}
	b.noteRow(bob, all[1], 0)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	b = open(t, path)
	if got, err := b.GivenRows(bob, all); err != nil || !slices.Equal(got, all[1:2]) {
		t.Errorf("Bob was given %v (%v)", got, err)
	}
	b.noteRow(alice, all[0], 48*hourMillis)
	if got, err := b.GivenRows(alice, all); err != nil || len(got) != len(all) {
		t.Errorf("Alice was given %d rows (%v)", len(got), err)
	}
	if err := b.ForgetRows(func(_ build.ID, wallMillis int64) bool { return wallMillis == 0 }); err != nil {
		t.Fatal(err)
	}
	if got, err := b.GivenRows(alice, all); err != nil || len(got) != len(all)/2+1 || got[0] != all[0] {
		t.Errorf("%d of Alice's %d rows stay (%v)", len(got), len(all), err)
	}
}
