package statement

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"gavel/api"
	"gavel/internal/proof/monthstate"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/audit"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

type source func(path string) ([]byte, error)

func (s source) Read(_ context.Context, path string, _ int64) ([]byte, error) { return s(path) }

// farm is a log, and the states that a coordinator has saved beside it.
type farm struct {
	*audittest.World
	dir    string
	states tlog.Source
}

func day(month, day int) time.Time {
	return time.Date(2027, time.Month(month), day, 12, 0, 0, 0, time.UTC)
}

// newFarm returns a farm with one paid build at each of the times.
func newFarm(t testing.TB, times ...time.Time) *farm {
	w := must(audittest.NewScripted())
	for i, at := range times {
		w.SetClock(at)
		m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "out", Type: build.OutputFile, Digest: build.ID{1}, Size: uint64(1 + i)}}}
		must(w.Build(audittest.Script{Action: build.ID{1, byte(i), byte(i >> 8)}, Validators: 2, Priced: true, Result: func(bool) audittest.Result { return audittest.Result{Manifest: m} }}))
	}
	f, dir := &farm{World: w, dir: t.TempDir()}, t.TempDir()
	must(0, must(w.Serve()).Write(f.dir))
	keeper, fsm := monthstate.Open(dir), must(raftfsm.New(w.Genesis))
	fsm.Observe(func(a raftfsm.Applied) { keeper.Observe(&a) })
	for _, e := range w.Entries {
		fsm.Apply(e.Index, e.Data)
		keeper.Capture(fsm.Snapshot)
	}
	must(0, keeper.Write(func(uint64) bool { return true }))
	f.states = source(keeper.Read)
	return f
}

func year(t testing.TB, daysApart, buildsADay int) *farm {
	var times []time.Time
	for month := 1; month <= 13; month++ {
		for d := 1; d <= 28 && (month <= 12 || d == 1); d += daysApart {
			times = append(times, slices.Repeat([]time.Time{day(month, d)}, buildsADay)...)
		}
	}
	return newFarm(t, times...)
}

// made is a statement and its cost.
type made struct {
	books          *Books
	invoice        *Invoice
	lines          []byte
	report         *audit.Report
	entries, files int64
}

func (f *farm) statement(t testing.TB, month int, states tlog.Source, last audit.Resumer) (m made) {
	var files atomic.Int64
	b, log := NewBooks(MonthOf(day(month, 1))), tlog.DirSource(f.dir)
	m.report = must(audit.Run(t.Context(), source(func(path string) ([]byte, error) {
		files.Add(1)
		return log.Read(t.Context(), path, tlog.MaxFileBytes)
	}), audit.Options{Cluster: &f.Cluster, Period: b.Period(states), Resume: last, Observe: func(s *raftfsm.State, a *raftfsm.Applied) {
		m.entries++
		b.Observe(s, a)
	}}))
	var err error
	if m.invoice, m.lines, err = b.Close(); err != nil || !m.report.Clean() {
		t.Fatal(err, m.report.Deviations)
	}
	m.books = b
	m.files = files.Load()
	return m
}

// check computes statements again from the genesis, as gavel verify does.
func (f *farm) check(t *testing.T, all ...made) {
	t.Helper()
	var checks []*Check
	for _, m := range all {
		checks = append(checks, must(NewCheck(must(Read(must(m.invoice.Sign(m.lines, f.Admin.ID, f.Admin.Sign)))))))
	}
	r := must(raftfsm.NewReplay(f.Genesis))
	for _, e := range f.Entries {
		a := r.Apply(e.Index, e.Data)
		for _, c := range checks {
			c.Observe(r.State(), &a)
		}
	}
	for i, c := range checks {
		if got, err := c.Close(all[i].lines); err != nil || got.Later > 0 || all[i].invoice.Lines == 0 {
			t.Errorf("statement %d with %d lines: %+v, %v", i, all[i].invoice.Lines, got, err)
		}
	}
}

func (m made) from(t *testing.T, source string, warnings int) made {
	t.Helper()
	if m.report.Start.Source != source || len(m.report.Warnings) != warnings {
		t.Errorf("%s is from %+v with the warnings %q, want %s and %d", m.invoice.Month, m.report.Start, m.report.Warnings, source, warnings)
	}
	return m
}

func TestAStatementCostsItsMonth(t *testing.T) {
	longtest.Slow(t)
	f := year(t, 5, 1)
	first, twelfth := f.statement(t, 1, f.states, nil), f.statement(t, 12, f.states, nil).from(t, audit.FromFarm, 0)
	whole := f.statement(t, 12, source(func(string) ([]byte, error) { return nil, fs.ErrNotExist }), nil).from(t, audit.FromGenesis, 0)
	t.Logf("entries replayed and files read: %d and %d for the first month, %d and %d for the twelfth, %d and %d from the genesis",
		first.entries, first.files, twelfth.entries, twelfth.files, whole.entries, whole.files)
	if 2*twelfth.entries > 3*first.entries || 2*twelfth.files > 3*first.files || 5*first.entries > whole.entries {
		t.Error("want the twelfth at most 1.5 times the first, and the first a small part of the year")
	}
	if !bytes.Equal(twelfth.lines, whole.lines) || !reflect.DeepEqual(twelfth.invoice.Accounts, whole.invoice.Accounts) || !twelfth.invoice.Complete {
		t.Errorf("the twelfth statement is %+v, but from the genesis %+v", twelfth.invoice, whole.invoice)
	}
	f.check(t, first, twelfth, whole)
}

func BenchmarkStatement(b *testing.B) {
	f := year(b, 1, 2)
	for _, month := range []int{1, 12} {
		b.Run(fmt.Sprint("month-", month), func(b *testing.B) {
			for b.Loop() {
				f.statement(b, month, f.states, nil)
			}
		})
	}
}

// BenchmarkStatementOfABusyMonth reports the time for each build of the month, which must not grow with their number.
func BenchmarkStatementOfABusyMonth(b *testing.B) {
	for _, builds := range []int{100, 10_000} {
		b.Run(fmt.Sprint(builds), func(b *testing.B) {
			f := newFarm(b, slices.Repeat([]time.Time{day(1, 1)}, builds)...)
			for b.Loop() {
				books, purposes := f.statement(b, 1, f.states, nil).books, map[raftfsm.ID]api.Purpose{}
				for i, id := range books.Builds() {
					purposes[id] = oddPurposes[i%len(oddPurposes)]
				}
				books.Name(purposes)
				books.Projects(purposes)
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*builds), "µs/build")
		})
	}
}

func TestWhereAStatementBegins(t *testing.T) {
	f := newFarm(t, day(1, 1), day(1, 2), day(2, 1), day(2, 2), day(4, 1), day(4, 2))
	// changed serves the farm's states, but another one for February.
	changed := func(change func([]byte) []byte) source {
		return func(path string) ([]byte, error) {
			raw, err := f.states.Read(t.Context(), path, 0)
			if path == "state/2027-02" {
				raw = change(raw)
			}
			return raw, err
		}
	}
	cut := changed(func(raw []byte) []byte { return raw[:len(raw)/2] })
	swapped := changed(func(raw []byte) []byte {
		var s, other monthstate.State
		must(0, wire.Decode(raw, &s))
		must(0, wire.Decode(must(f.states.Read(t.Context(), "state/2027-01", 0)), &other))
		s.Snapshot = other.Snapshot
		return wire.Encode(&s)
	})
	early, earlyDir := must(f.Serve()), t.TempDir()
	early.Items = early.Items[:1+slices.IndexFunc(early.Items, func(x raftfsm.Item) bool { return x.Epoch != nil && x.Epoch.WallMillis > day(1, 2).UnixMilli() })]
	must(0, errors.Join(early.Derive(), early.Write(earlyDir)))
	last := audit.ResumeFile(filepath.Join(t.TempDir(), "audit"))
	must(audit.Run(t.Context(), tlog.DirSource(earlyDir), audit.Options{Resume: last}))
	saved := must(os.ReadFile(string(last)))
	f.check(t,
		f.statement(t, 4, f.states, nil).from(t, audit.FromFarm, 0), // March has no state
		f.statement(t, 4, cut, nil).from(t, audit.FromFarm, 1),
		f.statement(t, 4, swapped, nil).from(t, audit.FromFarm, 1),
		f.statement(t, 4, nil, last).from(t, audit.FromAudit, 0),
		f.statement(t, 1, nil, last).from(t, audit.FromGenesis, 0), // the audit ended within the month
	)
	if !bytes.Equal(saved, must(os.ReadFile(string(last)))) {
		t.Error("a statement has changed the audit's state")
	}
}

func TestADamagedStateChangesNoStatement(t *testing.T) {
	f, random := newFarm(t, day(1, 1), day(2, 1), day(3, 1), day(3, 2), day(4, 1)), rand.New(rand.NewPCG(longtest.Seed(t), 0))
	whole := f.statement(t, 3, f.states, nil)
	for _, harm := range faults.Harms {
		for _, damaged := range []string{"state/2027-02", "state/2027-03"} {
			raw := harm.Do(must(f.states.Read(t.Context(), damaged, 0)), random)
			got := f.statement(t, 3, source(func(path string) ([]byte, error) {
				if path != damaged {
					return f.states.Read(t.Context(), path, 0)
				} else if raw == nil {
					return nil, fs.ErrNotExist
				}
				return raw, nil
			}), nil)
			if !bytes.Equal(got.lines, whole.lines) || !reflect.DeepEqual(got.invoice.Accounts, whole.invoice.Accounts) {
				t.Errorf("%s, %s: the statement is %+v, want %+v", damaged, harm.Name, got.invoice, whole.invoice)
			}
		}
	}
}

// A clock that jumps from February to April and back leaves lines of both months on either side of a saved state.
func TestAStatementSurvivesAJumpOfTheClock(t *testing.T) {
	f := newFarm(t, day(1, 1), day(2, 1), day(4, 9), day(2, 2), day(3, 1), day(4, 1), day(5, 1))
	f.check(t, f.statement(t, 2, f.states, nil), f.statement(t, 3, f.states, nil), f.statement(t, 4, f.states, nil), f.statement(t, 5, f.states, nil))
}

// Builds of every kind are under way in these states, and their escrow belongs to their requesters.
func TestBooksGoOnFromAnyState(t *testing.T) {
	all := []*Books{NewBooks(december)}
	replay(whole, func(s *raftfsm.State, a *raftfsm.Applied) {
		for _, b := range all {
			b.Observe(s, a)
		}
		if december.Compare(time.UnixMilli(a.WallMillis)) < 0 && a.Index%7 == 0 {
			b := NewBooks(december)
			b.Begin(s, &logleaves.Epoch{Last: a.Index})
			all = append(all, b)
		}
	})
	text := func(b *Books) []byte {
		v, lines, err := b.Close()
		return append(must(v.statement(must(lines, err))), lines...)
	}
	for i, b := range all[1:] {
		if err := firstDifference("the statement", text(b), text(all[0])); err != nil {
			t.Errorf("from state %d of %d: %v", i, len(all)-1, err)
		}
	}
}

// Earlier releases wrote the name that an account had at its first line.
func TestAnInvoiceMayHaveAnAccountsFirstName(t *testing.T) {
	for name, holds := range map[string]bool{"former": true, "another": false} {
		signed, lines := issue(whole, func(v *Invoice, lines []byte) []byte { v.Accounts[0].Name = name; return lines })
		c := must(NewCheck(must(Read(signed))))
		replay(whole, c.Observe)
		c.books.sums[must(world()).Requesters[0].ID].first = "former"
		if _, err := c.Close(lines); (err == nil) != holds {
			t.Errorf("%s: %v", name, err)
		}
	}
}
