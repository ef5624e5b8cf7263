package workerlosses

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

var (
	world = sync.OnceValues(func() (*audittest.World, error) { return audittest.New(audittest.Options{Seed: 30}) })
	quiet = slog.New(slog.DiscardHandler)
)

// replay shows a book the world's first n entries, and calls after for each.
func replay(t *testing.T, b *Book, n int, after func(*raftfsm.State, *raftfsm.Applied)) *raftfsm.State {
	t.Helper()
	w, err := world()
	if err != nil {
		t.Fatal(err)
	}
	r, err := raftfsm.NewReplay(w.Genesis)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range w.Entries[:min(n, len(w.Entries))] {
		a := r.Apply(e.Index, e.Data)
		b.Observe(r.State(), &a)
		after(r.State(), &a)
	}
	return r.State()
}

// The oracle is the ledger: a stake that falls without a withdrawal has fallen by the losses of that entry.
func TestLossesAreAllThatAStakeFallsBy(t *testing.T) {
	b, kinds := new(Book), map[string]int{}
	last := map[build.ID]*gavelv1.Standing{}
	replay(t, b, 1<<30, func(st *raftfsm.State, a *raftfsm.Applied) {
		for _, w := range st.Workers() {
			before, now := last[w.ID], b.Of(st, w.ID, last[w.ID].GetIndex())
			last[w.ID] = now
			want := before.GetStake()
			for _, m := range a.Bookings {
				if m.Kind == escrow.Deposited && m.From == w.ID {
					want += int64(m.Amount)
				}
			}
			for _, l := range now.Losses {
				want -= l.Amount
				kinds[l.Kind]++
				if l.Kind == kindSlash && l.Differs {
					if _, ok := b.Convicted([32]byte(l.Manifest)); !ok {
						t.Errorf("the list of the slash %v is not known", l)
					}
				}
				if all := b.Slashes(st, w.ID); l.Kind == kindSlash && (!slices.Contains(all, l) || l.Requester == "") || slices.Contains(all, l) && l.Kind != kindSlash {
					t.Errorf("after the loss %v the slashes of %s are %v", l, w.Name, all)
				}
				if of, ok := st.Build(build.ID(append(l.Build, make([]byte, 32)...))); ok && l.Kind == kindFine && l.Differs {
					for _, run := range of.Attempts {
						if run.Worker == w.ID && run.Slashed {
							t.Errorf("a slash of %s is told as a fine", w.Name)
						}
					}
				}
			}
			if now.Stake != want && !now.Withdrawing {
				t.Errorf("entry %d: the stake of %s went from %d to %d, with the losses %v", a.Index, w.Name, before.GetStake(), now.Stake, now.Losses)
			}
		}
	})
	if kinds[kindFine] == 0 || kinds[kindSlash] == 0 || kinds[kindForfeit] == 0 {
		t.Errorf("the world has only these losses: %v", kinds)
	}
}

// The world's workers begin with a gift, which is far more than they earn.
func TestOnlyPayCountsAsEarnings(t *testing.T) {
	b, paid := new(Book), map[build.ID]int64{}
	st := replay(t, b, 1<<30, func(st *raftfsm.State, a *raftfsm.Applied) {
		for _, m := range a.Bookings {
			if (m.Kind == escrow.Moved || m.Kind == escrow.Posted) && m.From != m.To {
				paid[m.To] += int64(m.Amount)
			}
		}
	})
	exact := 0
	for _, w := range st.Workers() {
		got := b.Of(st, w.ID, 0).Earnings
		if got > paid[w.ID] {
			t.Errorf("%s was paid %d, and has earnings of %d", w.Name, paid[w.ID], got)
		} else if got > 0 && got == paid[w.ID] {
			exact++
		}
	}
	if exact == 0 {
		t.Error("no worker has all its pay as earnings")
	}
}

func TestADebtIsToldWithItsBuild(t *testing.T) {
	st := replay(t, new(Book), 1<<30, func(*raftfsm.State, *raftfsm.Applied) {})
	for _, of := range st.Builds() {
		for _, run := range of.Attempts {
			if !run.Slashed {
				continue
			}
			owed := escrow.Booking{Movement: escrow.Movement{From: run.Worker, Amount: 7}, Label: escrow.Label{Build: of.ID}}
			paid := escrow.Booking{Movement: escrow.Movement{Kind: escrow.Posted, From: run.Worker, To: st.Treasury(), Amount: 7}, Label: escrow.Label{Purpose: "debt"}}
			got := losses(st, &raftfsm.Applied{Debts: []escrow.Booking{owed}, Bookings: []escrow.Booking{paid}})[run.Worker]
			if len(got) != 1 || got[0].Amount != 7 || !got[0].Owed || got[0].Kind != kindSlash || build.ID(got[0].Build) != of.ID {
				t.Errorf("the losses are %v", got)
			}
			return
		}
	}
	t.Fatal("the world has no slash")
}

// After a restart Raft applies entries again, or begins behind them with a snapshot.
func TestLossesSurviveARestartAndCountOnce(t *testing.T) {
	path, nothing := filepath.Join(t.TempDir(), "standing.json"), func(*raftfsm.State, *raftfsm.Applied) {}
	if err := os.WriteFile(path, []byte(`{"Index": 99999, "Workers": [`), 0o600); err != nil {
		t.Fatal(err)
	}
	b := Open(path, quiet)
	st := replay(t, b, 1<<30, nothing)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	b.Run(stopped, quiet)
	fromSnapshot, replayed, total := Open(path, quiet), Open(path, quiet), 0
	replay(t, replayed, 1<<30, func(st *raftfsm.State, a *raftfsm.Applied) {
		for _, w := range st.Workers() {
			if ahead := replayed.Of(st, w.ID, a.Index).Losses; len(ahead) > 0 {
				t.Fatalf("entry %d has the later losses %v", a.Index, ahead)
			}
		}
	})
	for _, w := range st.Workers() {
		want := b.Of(st, w.ID, 0)
		total += len(want.Losses)
		for _, other := range []*Book{fromSnapshot, replayed} {
			if got := other.Of(st, w.ID, 0); len(got.Losses) != len(want.Losses) || got.Earnings != want.Earnings {
				t.Errorf("%s has %v, want %v", w.Name, got, want)
			}
		}
	}
	if total == 0 {
		t.Error("the book has no losses")
	}
}

// Each new record once visited all workers, while Apply waited.
func TestANewRecordVisitsFewOthers(t *testing.T) {
	b := new(Book)
	st := replay(t, b, 1<<30, func(*raftfsm.State, *raftfsm.Applied) {})
	present, left := len(b.saved.Workers), build.ID{}
	allocations := testing.AllocsPerRun(200, func() {
		left[0]++
		b.account(st, left)
	})
	if int(allocations) >= present {
		t.Errorf("a new record takes %v allocations among %d workers", allocations, present)
	}
	if n := len(b.saved.Workers); n <= present || n > 2*present+1 {
		t.Errorf("the book has %d records for %d workers", n, present)
	}
}

// Under rules 10 lateness makes no builder pay.
func TestABidBelowZeroIsNotToldAsLateness(t *testing.T) {
	for _, c := range []struct {
		b    build.Build
		want string
	}{{build.Build{Rules: build.NewestRules, Price: -1}, "below 0"}, {build.Build{Rules: build.RulesTolerant - 1, Price: 1}, "later"}} {
		if _, reason, _ := lossReason(&c.b, build.ID{1}, "failure"); !strings.Contains(reason, c.want) {
			t.Errorf("a bid of %v under rules %d is told as %q", c.b.Price, c.b.Rules, reason)
		}
	}
}
