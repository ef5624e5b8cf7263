package receivedresults

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"gavel/coordinator/service"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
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

func TestHitsSinceATime(t *testing.T) {
	b := open(t, filepath.Join(t.TempDir(), "answers.db"))
	want := []lineage.Step{{Build: build.ID{1}, Row: 0}, {Build: build.ID{1}, Row: build.MaxRows - 1}, {Build: build.ID{2}, Row: lineage.Alone}}
	b.noteHit(account, Row{build.ID{1}, 5}, 0)
	b.noteHit(other, Row{build.ID{1}, 6}, 2*hourMillis)
	for _, hit := range want {
		b.noteHit(account, Row(hit), 2*hourMillis)
		if err := b.Note(account, hit.Build, Cached|Unconfirmed, 2*hourMillis); err != nil { // it writes the record
			t.Fatal(err)
		}
	}
	if got, err := b.hitsSince(account, hourMillis); err != nil || !slices.Equal(got, want) {
		t.Errorf("the hits are %v (%v)", got, err)
	}
}

// gavel confirm passed in silence if an earlier release had served a hit, whose row it does not record.
func TestAHitWithoutItsRowIsMissed(t *testing.T) {
	for how, want := range map[How]bool{Early: true, Cached: false, Cached | Unconfirmed: false} {
		l := listing{builds: map[build.ID]How{{1}: Cached, {2}: how}, hits: lineageclient.StepMessages([]lineage.Step{{Build: build.ID{1}, Row: 5}})}
		if l.listsAllHits() != want {
			t.Errorf("with a record of the kind %d, all hits are listed: %t", how, !want)
		}
	}
}

// Both caches gave a result out after gavel confirm had refuted it.
func TestARefutedResultIsNoHit(t *testing.T) {
	b := &build.Build{ID: build.ID{7}, Verdict: build.Unsampled, Delivers: true}
	s := &Server{Book: open(t, filepath.Join(t.TempDir(), "answers.db")), Refuted: func(_ context.Context, to build.ID, step lineage.Step) (bool, error) {
		return to == account && step == lineage.Step{Build: b.ID, Row: 3}, nil
	}}
	if err := s.Hit(t.Context(), account, b, 3); !errors.Is(err, service.ErrRefuted) {
		t.Errorf("the hit ends with %v", err)
	}
	if given, err := s.Book.Since(account, 0); err != nil || len(given) > 0 {
		t.Errorf("the account was given %v (%v)", given, err)
	}
}
