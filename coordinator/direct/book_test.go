package direct

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func answerOf(account, worker byte, at int64) *record {
	return &record{
		givenMillis: at, account: build.ID{account}, worker: build.ID{worker}, workerName: "w", client: cas.Of([]byte{1}), action: cas.Of([]byte{2}),
		manifest: build.Manifest{Status: build.StatusExited}, signature: []byte("signed"),
	}
}

func numbers(of []*record) (out []uint64) {
	for _, r := range of {
		out = append(out, r.number)
	}
	return out
}

func TestBookOutlastsItsProcess(t *testing.T) {
	path := filepath.Join(t.TempDir(), "answers.db")
	b, err := OpenBook(path)
	if err != nil {
		t.Fatal(err)
	}
	for worker := range byte(6) {
		if err := b.add(answerOf(1, worker+1, 100)); err != nil {
			t.Fatal(err)
		}
	}
	ago := func(d time.Duration) func(*record) {
		return func(r *record) { r.build, r.fellMillis = []byte{7}, time.Now().Add(-d).UnixMilli() }
	}
	unbuilt := func(*record) {}
	if err := errors.Join(b.end(1, nil), b.end(2, ago(0)), b.end(3, unbuilt), b.end(4, ago(distrustFor)), b.end(5, ago(1000*distrustFor)), b.Close()); err != nil {
		t.Fatal(err)
	}
	if b, err = OpenBook(path); err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if open := b.opened(); len(open) != 1 || !bytes.Equal(wire.Encode(open[0]), wire.Encode(answerOf(1, 6, 100))) {
		t.Errorf("open are %v, want the sixth as it was", numbers(open))
	}
	if got := numbers(b.fallen); len(got) != 4 || !slices.Equal(got[:2], []uint64{5, 4}) {
		t.Errorf("fallen are %v, want 5, 4, and then 2 and 3", got)
	}
	for worker := range byte(7) {
		if got := b.distrusts(build.ID{worker}); got != (worker == 2) {
			t.Errorf("worker %d is distrusted: %v; want only the one whose answer was refuted today", worker, got)
		}
	}
	b.overdue = make(chan struct{})
	close(b.overdue)
	if _, err := b.fell(t.Context(), build.ID{1}, 0); !errors.Is(err, errUntended) {
		t.Errorf("waiting for a record that nobody has adopted: %v", err)
	}
	if others, own, again := b.adopt(build.ID{2}), b.adopt(build.ID{1}), b.adopt(build.ID{1}); len(others) != 0 || len(own) != 1 || len(again) != 0 {
		t.Errorf("adopted are %v by another account, %v, and then %v", numbers(others), numbers(own), numbers(again))
	}
	if err := b.end(1, nil); err == nil {
		t.Error("a record was closed twice")
	}
}

func TestFellWaitsForTheAccountsOwnAnswers(t *testing.T) {
	b, err := OpenBook(filepath.Join(t.TempDir(), "answers.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	fall := func(*record) {}
	// Of another account, too early, and twice what is asked for.
	err = errors.Join(b.add(answerOf(2, 1, 100)), b.add(answerOf(1, 1, 99)), b.add(answerOf(1, 1, 100)), b.add(answerOf(1, 1, 101)), b.end(2, fall), b.end(3, nil))
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := b.fell(ended, build.ID{1}, 100); !errors.Is(err, context.Canceled) {
		t.Errorf("with an open answer it returns %v, want it to wait", err)
	}
	closed := make(chan error, 1)
	go func() { closed <- b.end(4, fall) }()
	got, err := b.fell(t.Context(), build.ID{1}, 100)
	if err = errors.Join(err, <-closed); err != nil || !slices.Equal(numbers(got), []uint64{4}) {
		t.Errorf("fallen are %v (%v), want 4", numbers(got), err)
	}
}

func FuzzRecord(f *testing.F) {
	f.Add(wire.Encode(answerOf(1, 2, 3)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var r record
		if wire.Decode(raw, &r) == nil && !bytes.Equal(wire.Encode(&r), raw) {
			t.Errorf("%x is encoded as %x", raw, wire.Encode(&r))
		}
	})
}
