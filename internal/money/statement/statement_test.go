package statement

import (
	"bytes"
	"encoding/csv"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

var world = sync.OnceValues(func() (*audittest.World, error) { return audittest.New(audittest.Options{Seed: 30}) })

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var november, december = must(ParseMonth("2026-11")), must(ParseMonth("2026-12"))

// replay shows the first n entries of the world to observers. December begins at its middle entry, while builds run.
func replay(n int, observers ...func(*raftfsm.State, *raftfsm.Applied)) {
	w := must(world())
	r, shift := must(raftfsm.NewReplay(w.Genesis)), december.start.UnixMilli()-w.Applied[len(w.Applied)/2].WallMillis
	for _, e := range w.Entries[:min(n, len(w.Entries))] {
		a := r.Apply(e.Index, e.Data)
		a.WallMillis = max(a.WallMillis, w.Genesis.CreatedWallMillis) + shift
		for _, observe := range observers {
			observe(r.State(), &a)
		}
	}
}

const whole = 1 << 30

// owned is the oracle: what each account has in the ledger, with the escrow of its live builds.
func owned(s *raftfsm.State) map[string]escrow.Credits {
	has, requesters := map[string]escrow.Credits{}, map[raftfsm.ID]raftfsm.ID{}
	for _, b := range s.Live() {
		requesters[build.EscrowID(b.ID)] = b.Requester
	}
	for _, a := range s.Ledger().Accounts() {
		if requester, ok := requesters[a.ID]; ok {
			a.ID = requester
		}
		has[hex.EncodeToString(a.ID[:])] += a.Available + a.Held + a.Stake
	}
	return has
}

func TestLinesLeadFromOneBalanceToTheNext(t *testing.T) {
	books := []*Books{NewBooks(november), NewBooks(december)}
	var ends [2]map[string]escrow.Credits
	var settled [2]int
	replay(whole, books[0].Observe, books[1].Observe, func(s *raftfsm.State, a *raftfsm.Applied) {
		i := 1 + december.Compare(time.UnixMilli(a.WallMillis))
		ends[i] = owned(s)
		settled[i] += len(a.Transcripts)
	})
	for i, b := range books {
		v, text, err := b.Close()
		if err != nil {
			t.Fatal(err)
		}
		rows := must(csv.NewReader(bytes.NewReader(text)).ReadAll())[1:]
		if v.Complete != (i == 0) || len(rows) != v.Lines || settled[i] == 0 {
			t.Errorf("%s: complete %v, %d rows for %d lines, %d builds", v.Month, v.Complete, len(rows), v.Lines, settled[i])
		}
		sums, builds := map[string]escrow.Credits{}, 0
		for _, row := range rows {
			sums[row[1]] += must(escrow.Parse(row[10]))
		}
		for _, a := range v.Accounts {
			builds += a.Builds
			if a.Closing != ends[i][a.ID] || a.Opening+sums[a.Name] != a.Closing {
				t.Errorf("%s of %s: %s and lines of %s give %s, and the ledger has %s", v.Month, a.Name, a.Opening, sums[a.Name], a.Closing, ends[i][a.ID])
			}
			delete(ends[i], a.ID)
		}
		for id, has := range ends[i] {
			if has != 0 {
				t.Errorf("%s lacks the account %s, which has %s", v.Month, id, has)
			}
		}
		if builds != settled[i] {
			t.Errorf("%s has %d builds, and %d have settled", v.Month, builds, settled[i])
		}
	}
}

func TestCoreSecondsAreTimeTimesCores(t *testing.T) {
	run := func(round build.Round, seat uint32, worker byte, millis uint32) build.Attempt {
		return build.Attempt{Round: round, Seat: seat, Worker: raftfsm.ID{worker}, State: build.AttemptOpened, Opening: build.Opening{Work: build.Work{Millis: millis}}}
	}
	b := &build.Build{ID: raftfsm.ID{9}, Terms: build.Terms{TimeoutMillis: 5_000, Size: build.Size{Millis: 1, CPUMillis: 2_500}}, Attempts: []build.Attempt{
		run(build.RoundFirst, 0, 1, 1_000), run(build.RoundFirst, 1, 2, 1_200), run(build.RoundRecheck, 1, 2, 60_000),
		{Seat: 2, Worker: raftfsm.ID{3}, State: build.AttemptOpened, Opening: build.Opening{StartedWallMillis: 100, FinishedWallMillis: 500}},
	}}
	e, requester := entryLines{byKey: map[lineKey]*line{}}, raftfsm.ID{7}
	fee := e.line(lineKey{account: raftfsm.ID{2}, other: requester, build: b.ID, kind: "validator"})
	e.addCoreTime(b, requester)
	if own := e.all[1]; own.account != requester || own.coreMillis != 2_500 || own.rebuildMillis != 3_000+12_500+1_000 || fee.coreMillis != 3_000 {
		t.Errorf("the requester's line is %+v, the validator's %+v", *own, *fee)
	}
}

// Earlier releases marked only the start of a reference, and their invoices must still verify.
func TestStatementMarksFormulasAndAnUnmarkedOneStillVerifies(t *testing.T) {
	w := must(world())
	withDeposit := func(observe func(*raftfsm.State, *raftfsm.Applied)) {
		replay(whole, func(s *raftfsm.State, a *raftfsm.Applied) {
			if a.Index == w.Entries[len(w.Entries)-1].Index {
				var m escrow.Booking
				m.From, m.To, m.Amount, m.Purpose, m.Reference = w.Requesters[0].ID, w.Admin.ID, escrow.One, "transfer", "a;=1+1, -b"
				a.Bookings = append(a.Bookings, m)
			}
			observe(s, a)
		})
	}
	b := NewBooks(december, w.Requesters[0].ID)
	withDeposit(b.Observe)
	v, lines, err := b.Close()
	const marked = `,"a;'=1+1, '-b",0.000,0.000,-1,`
	if err != nil || !bytes.Contains(lines, []byte(marked)) {
		t.Fatalf("the statement lacks %s: %v\n%s", marked, err, lines)
	}
	for cell, valid := range map[string]bool{`a;'=1+1, '-b`: true, `a;=1+1, -b`: true, `a;=1+2, -b`: false} {
		written := bytes.Replace(lines, []byte(`a;'=1+1, '-b`), []byte(cell), 1)
		c := must(NewCheck(must(Read(must(v.Sign(written, w.Admin.ID, w.Admin.Sign))))))
		withDeposit(c.Observe)
		if _, err := c.Close(written); (err == nil) != valid {
			t.Errorf("a statement with the reference %s: %v", cell, err)
		}
	}
}

// issue makes December's invoice of a requester from the first n entries. change, if set, alters it before the admin signs.
func issue(n int, change func(*Invoice, []byte) []byte) (signed, lines []byte) {
	w := must(world())
	b := NewBooks(december, w.Requesters[0].ID)
	replay(n, b.Observe)
	v, lines, err := b.Close()
	if change != nil {
		lines = change(v, lines)
	}
	return must(v.Sign(must(lines, err), w.Admin.ID, w.Admin.Sign)), lines
}

func TestCheck(t *testing.T) {
	w := must(world())
	signed, lines := issue(whole, nil)
	early, earlyLines := issue(len(w.Entries)/2+1, nil)
	dearer, dearerLines := issue(whole, func(_ *Invoice, lines []byte) []byte {
		rows := must(csv.NewReader(bytes.NewReader(lines)).ReadAll())
		rows[len(rows)-1][10] += "1"
		var out bytes.Buffer
		_ = csv.NewWriter(&out).WriteAll(rows)
		return out.Bytes()
	})
	shorter, shorterLines := issue(whole, func(_ *Invoice, lines []byte) []byte {
		return lines[:bytes.LastIndexByte(lines[:len(lines)-1], '\n')+1]
	})
	withColumns := func(n int) (signed, lines []byte) {
		return issue(whole, func(_ *Invoice, lines []byte) []byte {
			var out bytes.Buffer
			w := csv.NewWriter(&out)
			for _, row := range must(csv.NewReader(bytes.NewReader(lines)).ReadAll()) {
				_ = w.Write(row[:n])
			}
			w.Flush()
			return out.Bytes()
		})
	}
	released, releasedLines := withColumns(11)
	metered, meteredLines := withColumns(20)
	summed, _ := issue(whole, func(v *Invoice, lines []byte) []byte { v.Accounts[0].Cost++; return lines })
	future, _ := issue(whole, func(v *Invoice, lines []byte) []byte { v.Entry++; return lines })
	forged := must(must(Read(signed)).Invoice.Sign(lines, w.Admin.ID, w.Requesters[1].Sign))
	var indented bytes.Buffer
	if err := json.Indent(&indented, signed, "", "\t"); err != nil {
		t.Fatal(err)
	}
	windows := func(b []byte) []byte {
		return slices.Concat([]byte("\ufeff"), bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n")))
	}
	cases := []struct {
		name          string
		signed, lines []byte
		failure       string
		later         bool
	}{
		{"as written", signed, lines, "", false},
		{"saved on Windows", windows(indented.Bytes()), windows(lines), "", false},
		{"with the columns of an earlier release", released, releasedLines, "", false},
		{"with the columns of release 0.8", metered, meteredLines, "", false},
		{"with columns removed after signing", signed, releasedLines, "sha256", false},
		{"made within the month", early, earlyLines, "", true},
		{"a line that was changed after signing", signed, dearerLines, "of the statement is", false},
		{"a signed line that is wrong", dearer, dearerLines, "of the statement is", false},
		{"a signed statement that lacks a line", shorter, shorterLines, "of the statement is nothing", false},
		{"a signed digest of other lines", dearer, lines, "sha256", false},
		{"a wrong sum", summed, lines, "cost", false},
		{"an entry that the log lacks", future, lines, "get a newer log", false},
		{"another's signature", forged, lines, "does not match its issuer's key", false},
	}
	checks := make([]*Check, len(cases))
	var observers []func(*raftfsm.State, *raftfsm.Applied)
	for i, c := range cases {
		checks[i] = must(NewCheck(must(Read(c.signed))))
		observers = append(observers, checks[i].Observe)
	}
	replay(whole, observers...)
	for i, c := range cases {
		switch got, err := checks[i].Close(c.lines); {
		case c.failure != "":
			if err == nil || !strings.Contains(err.Error(), c.failure) {
				t.Errorf("%s: %v, want %q", c.name, err, c.failure)
			}
		case err != nil || got.Issuer != "admin" || (got.Later > 0) != c.later:
			t.Errorf("%s: %+v, %v", c.name, got, err)
		}
	}
}

func TestParseMonth(t *testing.T) {
	if m, err := ParseMonth(" 2026-12\r"); err != nil || m != MonthOf(time.Date(2027, 1, 1, 0, 30, 0, 0, time.FixedZone("east", 3600))) {
		t.Errorf("%v, %v", m, err)
	}
	for _, bad := range []string{"", "2026-13", "12/2026", "2026-12-01", "December"} {
		if _, err := ParseMonth(bad); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
}

func FuzzRead(f *testing.F) {
	v := &Invoice{Month: "2026-12", Accounts: []Account{{ID: strings.Repeat("ab", 32)}}}
	f.Add(must(v.Sign(nil, [32]byte{1}, func([]byte) ([]byte, error) { return []byte{1}, nil })))
	f.Add([]byte(`{"payload":"e30=","signatures":[]}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		v, err := Read(raw)
		if err != nil {
			if !errors.Is(err, ErrNoInvoice) && !strings.Contains(err.Error(), "the invoice") {
				t.Errorf("the error does not name the invoice: %v", err)
			}
			return
		}
		if c, err := NewCheck(v); err == nil {
			if _, err := c.Close(nil); err == nil {
				t.Error("an invoice holds without a log")
			}
		}
	})
}

// The key of a CI job that is gone can open an account of its own, whose credits are not the old payer's.
func TestFormerJobOwnsItsAccount(t *testing.T) {
	g := must(world()).Genesis
	s, account := must(raftfsm.NewReplay(g)).State(), build.AccountID(g.Founders[0].Key)
	if got := (owners{account: raftfsm.ID{1}}).ownerOf(s, account); got != account {
		t.Errorf("the account's credits belong to %x", got)
	}
}
