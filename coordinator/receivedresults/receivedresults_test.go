package receivedresults

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"gavel/raftfsm/build"
)

func open(t *testing.T, path string) *Book {
	t.Helper()
	b, err := Open(path, false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

var account, other = build.ID{1}, build.ID{2}

// The book lists every answer since a time, and none that is more than its slack older.
func TestBookAgainstAList(t *testing.T) {
	type answer struct {
		account, build build.ID
		how            How
		at             int64
	}
	rng, b := rand.New(rand.NewPCG(5, 6)), open(t, filepath.Join(t.TempDir(), "answers.db"))
	var all []answer
	now := int64(hourMillis - 20_000)
	for range 100 {
		now += rng.Int64N(800)
		a := answer{[]build.ID{account, other}[rng.IntN(2)], build.ID{byte(rng.IntN(12))}, []How{Cached, Cached | Unconfirmed, Early}[rng.IntN(3)], now}
		if err := b.Note(a.account, a.build, a.how, a.at); err != nil {
			t.Fatal(err)
		}
		all = append(all, a)
		since := now - rng.Int64N(10_000)
		got, err := b.Since(account, since)
		if err != nil {
			t.Fatal(err)
		}
		extra := maps.Clone(got)
		for _, a := range all {
			if a.account == account && a.at >= since && got[a.build]&a.how != a.how {
				t.Fatalf("since %d: %+v is not listed", since, a)
			}
			if a.account == account && a.at+slackMillis >= since {
				delete(extra, a.build)
			}
		}
		if len(extra) > 0 {
			t.Fatalf("since %d: %d builds are listed that gave nothing", since, len(extra))
		}
	}
}

// A result that may be wrong is on the disk before the client has it.
func TestUnconfirmedAnswersOutliveACrash(t *testing.T) {
	dir := t.TempDir()
	b := open(t, filepath.Join(dir, "answers.db"))
	for _, how := range []How{Cached | Unconfirmed, Early} {
		of := build.ID{byte(how)}
		if err := b.Note(account, of, how, 5); err != nil {
			t.Fatal(err)
		}
		left, err := os.ReadFile(filepath.Join(dir, "answers.db"))
		copied := filepath.Join(t.TempDir(), "answers.db")
		if err := errors.Join(err, os.WriteFile(copied, left, 0o600)); err != nil {
			t.Fatal(err)
		}
		if got, err := open(t, copied).Since(account, 0); err != nil || got[of] != how {
			t.Errorf("after a crash the book has %v (%v), want %v", got, err, how)
		}
	}
}

func TestBookSaysWhatItHasForgotten(t *testing.T) {
	b := open(t, filepath.Join(t.TempDir(), "answers.db"))
	const late = keptMillis + 2*hourMillis
	if err := errors.Join(b.Note(account, build.ID{1}, Early, 5), b.Note(account, build.ID{2}, Early, late)); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Since(account, -7); !errors.Is(err, errForgotten) {
		t.Errorf("asked for what was dropped: %v", err)
	}
	if got, err := b.Since(account, hourMillis); err != nil || len(got) != 1 {
		t.Errorf("asked for what is kept: %v, %v", got, err)
	}
}

func TestBookKnowsWhenItBegan(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "answers.db")
		for _, ranBefore := range []bool{upgraded, true} { // its first start, and a later one
			b, err := Open(path, ranBefore)
			if err != nil {
				t.Fatal(err)
			}
			if b.Covers(time.Hour) == upgraded || !b.Covers(-time.Hour) {
				t.Errorf("upgraded %v: it covers the last hour: %v", upgraded, b.Covers(time.Hour))
			}
			b.Close()
		}
	}
}

// The clock never says that the farm's time was further than it was, and is exact for the newer half of its memory.
func TestClock(t *testing.T) {
	var c clock
	begun := time.Now()
	at := func(n int64) time.Time { return begun.Add(time.Duration(n) * time.Second) }
	const last = 3 * maxSamples
	for n := int64(1); n <= last; n++ {
		c.add(sample{at(n), n})
	}
	for n := int64(0); n <= last; n++ {
		if got := c.farmTimeAt(at(n).Add(time.Millisecond)); got > n || got < n && n > last-maxSamples/2 || got == 0 && n > 0 {
			t.Fatalf("after %d s the farm's time is said to be %d", n, got)
		}
	}
	if len(c.samples) > maxSamples {
		t.Errorf("it keeps %d samples", len(c.samples))
	}
}

// shuffledLog has the SettledOrder of its builds, in the order of the log. Each settled at that time.
type shuffledLog []uint64

func (l shuffledLog) Settled(before uint64, limit int) (page []*build.Transcript, older uint64, err error) {
	if before == 0 {
		before = uint64(len(l))
	}
	for ; before > 0 && len(page) < limit; before-- {
		page = append(page, &build.Transcript{Build: build.Build{SettledOrder: l[before-1], SettledAt: int64(l[before-1])}})
	}
	return page, before, nil
}

// All builds since a time are found, in the farm state or else in the log, in whatever order it has them. If
// the log lacks one, that is an error.
func TestAllBuildsAreFound(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 8))
	for range 50 {
		log := make(shuffledLog, 2+rng.IntN(3*logPage))
		for i := range log {
			j := max(0, i-rng.IntN(logPage))
			log[i], log[j] = log[j], uint64(i+1)
		}
		all := uint64(len(log))
		left, since := 1+rng.Uint64N(all-1), rng.Uint64N(all+1) // so many have left the state
		retained, want := []*build.Build{{State: build.Running}}, []uint64{0}
		for n := all; n > 0; n-- {
			if n > left {
				retained = append(retained, &build.Build{State: build.Settled, SettledOrder: n, SettledAt: int64(n)})
			}
			if n >= since {
				want = append(want, n)
			}
		}
		list := func() (got []uint64, err error) {
			visit := func(b *build.Build) { got = append(got, b.SettledOrder) }
			err = visitLogged(log, visitInState(retained, int64(since), visit), int64(since), visit)
			return got, err
		}
		if got, err := list(); err != nil || !slices.Equal(got, want) {
			t.Fatalf("of %d, %d have left the state; since %d: %v, %v", all, left, since, got, err)
		}
		log = slices.DeleteFunc(log, func(n uint64) bool { return n == max(1, since) })
		if _, err := list(); since <= left && !errors.Is(err, errLogBehind) {
			t.Fatalf("the log lacks build %d: %v", since, err)
		}
	}
}
