package bank

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/raftfsm/escrow"
)

var order = Payment{"gv01", "alice", 12_500_000}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// folder has a file that was saved an hour ago.
func folder(t *testing.T, name, content string) Folder {
	f, then := Folder{Dir: t.TempDir()}, time.Now().Add(-time.Hour)
	check(t, f.Init())
	check(t, os.WriteFile(f.path(name), []byte(content), 0o644))
	check(t, os.Chtimes(f.path(name), then, then))
	return f
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const header = "reference,account,amount\n"
	for content, cause := range map[string]string{
		header + "007,alice,1234.5": "",
		"\ufeffAmount;Note;Account;Reference\r\n1.234,50;a,b;alice; 007\r\n;;;\r\n": "",
		"sep=\t\nDecember\n\nreference\taccount\tamount\n007\talice\t1234,5\n":      "",
		header + "007,alice,\"1,234.50\"\n" + header:                                "",

		header + "007,alice,1234,5\n":                        "line 2, is not booked: its 4 cells",
		"reference,account,amount,note\n007,alice,1234,5,\n": "its 5 cells",
		"reference,account,amount,\n007,alice,1234,5\n":      "its 4 cells",
		header + "007,alice,1.234\n":                         "write 1234 or 1.2340",
		header + "007,alice,-5\n":                            "more than 0",
		header + "007,alice,5 €\n":                           "no unit",
		header + "1.23457E+15,alice,5\n":                     "rounded",
		header + "007,alice,1.2345E+03\n":                    "without an exponent",
		header + "007,j\xfcrgen,5\n":                         "not in UTF-8",
		header + "caf\xe9,alice,5\n":                         "ASCII",
		header + "\"007,alice,5\n":                           "line 2",
		"007,alice,5\n":                                      "needs a header",
		"reference,account,amount,amount\n007,alice,5,6\n":   "needs a header",
	} {
		payments, problems := folder(t, "incoming/a.CSV", content).Incoming(t.Context())
		want := []Payment{{"007", "alice", 1_234_500_000}}
		if cause != "" {
			want = nil
		}
		if !slices.Equal(payments, want) || len(problems) != 1-len(want) || !strings.Contains(fmt.Sprint(problems), cause) {
			t.Errorf("%q: %v, %v; want %q", content, payments, problems, cause)
		}
	}
	if _, problems := folder(t, "incoming/a.xlsx", "PK").Incoming(t.Context()); !strings.Contains(fmt.Sprint(problems), "ends in .csv") {
		t.Errorf("a spreadsheet: %v", problems)
	}
}

func TestOrderIsWrittenOnce(t *testing.T) {
	f := folder(t, payees, "account;destination\r\nalice;=1+1\r\n")
	want := func(p Payment, text string) {
		t.Helper()
		if a, err := f.Pay(t.Context(), p); !strings.Contains(fmt.Sprint(a.Status, err), text) {
			t.Errorf("%v: %+v, %v; want %q", p, a, err, text)
		}
	}
	var many sync.WaitGroup
	for range 4 {
		many.Go(func() { want(order, Unknown) })
	}
	many.Wait()
	if raw, _ := os.ReadFile(f.path(outgoing, "gv01.csv")); !strings.HasSuffix(string(raw), "\ngv01,alice,12.5,'=1+1\n") {
		t.Errorf("the order is %q", raw)
	}
	check(t, os.WriteFile(f.path(Paid, "gv01.csv"), nil, 0o644))
	want(order, "keep it in only one")
	check(t, os.Remove(f.path(outgoing, "gv01.csv")))
	want(order, Paid+"<nil>")
	want(Payment{"gv01", "alice", escrow.One}, "another payout")
	check(t, os.Remove(f.path(Paid, "gv01.csv")))
	want(order, "never writes it twice")
	want(Payment{"../gv02", "alice", 1}, "only letters")

	want(Payment{"gv03", "bob", 1}, Refused+"<nil>")
	check(t, os.WriteFile(f.path(payees), []byte("account,destination\nbob,B\ncarol,C\ncarol,D\n"), 0o644))
	want(Payment{"gv03", "bob", 1}, Refused+"<nil>")
	want(Payment{"gv04", "carol", 1}, "2 destinations")
	f.Dir = t.TempDir()
	want(order, "not a bank folder")
}

// The treasurer read the same words whether a payee was missing or the bank had refused.
func TestARefusedOrderNamesItsCause(t *testing.T) {
	f := folder(t, payees, "account,destination\nalice,A\n")
	_, err := f.Pay(t.Context(), order)
	check(t, err)
	check(t, os.Rename(f.path(outgoing, "gv01.csv"), f.path(Refused, "gv01.csv")))
	for p, want := range map[Payment]string{order: "has moved its file", {"gv02", "bob", 1}: "Add the line bob,DESTINATION"} {
		for range 2 {
			if a, err := f.Pay(t.Context(), p); a.Status != Refused || !strings.Contains(a.Reason, want) {
				t.Errorf("%v: %+v, %v; want %q", p, a, err, want)
			}
		}
	}
}

// Whatever a file or a program says, only payments that a farm can book come out, and they survive the protocol.
func FuzzPayments(f *testing.F) {
	f.Add([]byte("reference;account;amount\na;alice;1.234,5\n"))
	f.Add([]byte(`{"reference":"gv01","account":"alice","amount":"1"}`))
	f.Add([]byte(`{"reference":"gv01","status":"paid","amount":"12.5"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		_, _ = readAnswer(raw, order)
		payments, _ := readPayments(raw)
		rows, _ := readTable(raw, "reference", "account", "amount")
		for _, x := range rows {
			if p, err := x.payment(); err == nil {
				payments = append(payments, p)
			}
		}
		var lines bytes.Buffer
		check(t, WritePayments(&lines, payments, nil))
		again, _ := readPayments(lines.Bytes())
		for _, p := range again {
			if p.check() != nil || !slices.ContainsFunc(payments, func(q Payment) bool { return q.Reference == p.Reference && q.Amount == p.Amount }) {
				t.Errorf("%+v comes of %+v", p, payments)
			}
		}
	})
}

func TestPayoutFileKeepsTextAndCanBeReadBack(t *testing.T) {
	f := folder(t, payees, "account,destination\n007,XX00 1234;=1+1\n")
	order := Payment{Reference: "gv01", Account: "007", Amount: 12_500_000}
	_, err := f.Pay(t.Context(), order)
	check(t, err)
	raw, err := os.ReadFile(f.path(outgoing, "gv01.csv"))
	check(t, err)
	if !strings.HasSuffix(string(raw), "\ngv01,'007,12.5,XX00 1234;'=1+1\n") {
		t.Errorf("the payout's file is %q", raw)
	}
	if paid, err := ReadPayments(raw); err != nil || len(paid) != 1 || paid[0] != order {
		t.Errorf("the file is read as %v: %v", paid, err)
	}
}
