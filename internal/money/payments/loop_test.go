package payments

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/money/bank"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// fakeBank lists payments, and gives one answer to every order.
type fakeBank struct {
	payments []bank.Payment
	status   string
	orders   int
}

func (b *fakeBank) Incoming(context.Context) ([]bank.Payment, []error) { return b.payments, nil }

func (b *fakeBank) Pay(context.Context, bank.Payment) (bank.Answer, error) {
	b.orders++
	return bank.Answer{Status: b.status}, nil
}

func payment(reference, account string, amount escrow.Credits) bank.Payment {
	return bank.Payment{Reference: reference, Account: account, Amount: amount * escrow.One}
}

func wantProblems(t *testing.T, loop *Treasurer, causes ...string) {
	t.Helper()
	r, err := loop.Round(t.Context())
	check(t, err)
	for _, cause := range causes {
		if !strings.Contains(fmt.Sprint(r.Problems), cause) {
			t.Errorf("no problem says %q: %v", cause, r.Problems)
		}
	}
	if len(r.Problems) != len(causes) {
		t.Errorf("problems: %v", r.Problems)
	}
}

func TestUnclearPaymentsAreNamed(t *testing.T) {
	w := newWorld(t)
	b := &fakeBank{payments: []bank.Payment{payment("a", "alice", 1), payment("a", "alice", 1), payment("b", "alice", 2), payment("b", "bob", 2), payment("c", "nobody", 4)}}
	loop := &Treasurer{Farm: as{w, TreasurerName}, Bank: b, Dir: t.TempDir()}
	wantProblems(t, loop, "correct one of them", `no account "nobody"`)
	b.payments = []bank.Payment{payment("a", "alice", 8)}
	before := w.Index()
	wantProblems(t, loop, "was booked as 1 credits for alice")
	if has := w.own("alice").Available; has != int64(escrow.One) || w.Index() != before {
		t.Errorf("alice has %d, and a booked reference has cost %d entries", has, w.Index()-before)
	}
}

// A payment for a mistyped name went to whoever opened that name later.
func TestPaymentForAnUnknownNameSkipsItsLaterOwner(t *testing.T) {
	w, dir := newWorld(t), filepath.Join(t.TempDir(), "misnamed")
	b := &fakeBank{payments: []bank.Payment{payment("a", "alcie", 1), payment("b c", "dana", 2)}}
	started := func() *Treasurer { return &Treasurer{Farm: as{w, TreasurerName}, Bank: b, Dir: dir} }
	wantProblems(t, started(), `no account "alcie"`, `no account "dana"`)
	for _, name := range []string{"alcie", "dana"} {
		_, err := as{w, name}.Do(t.Context(), build.TypeOpen, &build.Open{Key: fsmtest.Key(name).PublicPKIX(), Name: name})
		check(t, err)
	}
	wantProblems(t, started(), `no account "alcie"`, "gavel account deposit dana 2 --reference 'b c'")

	b.payments[0].Account = "alice"
	b.payments = append(b.payments, payment("d", "dana", 4))
	_, err := as{w, TreasurerName}.Do(t.Context(), build.TypeDeposit, &build.Deposit{Reference: "b c", Account: idOf("dana"), Amount: 2 * escrow.One})
	check(t, err)
	wantProblems(t, started())
	for name, want := range map[string]escrow.Credits{"alice": 1, "alcie": 0, "dana": 6} {
		if has := escrow.Credits(w.own(name).Available); has != want*escrow.One {
			t.Errorf("%s has %s credits, want %d", name, has, want)
		}
	}
}

func TestRoundStopsIfItCannotRecordAnUnknownName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(file, nil, 0o600))
	loop := &Treasurer{Farm: as{newWorld(t), TreasurerName}, Bank: &fakeBank{payments: []bank.Payment{payment("a", "alcie", 1)}}, Dir: file}
	if _, err := loop.Round(t.Context()); !errors.Is(err, ErrNoMemory) {
		t.Errorf("the round ends with %v", err)
	}
}

// Another treasurer may have another bank, which would pay the reference a second time.
func TestSuccessorLeavesSentPayouts(t *testing.T) {
	w := newWorld(t)
	first, second := &fakeBank{payments: []bank.Payment{payment("a", "alice", 5)}, status: bank.Unknown}, &fakeBank{status: bank.Paid}
	loop := &Treasurer{Farm: as{w, TreasurerName}, Bank: first}
	wantProblems(t, loop)
	_, err := Spender{as{w, "alice"}, t.TempDir()}.Spend(t.Context(), build.Spend{}, func(Spent) error { return nil })
	check(t, err)
	wantProblems(t, loop)
	_, err = as{w, "admin"}.Do(t.Context(), build.TypeTreasurer, &build.SetTreasurer{Key: fsmtest.Key("bob").PublicPKIX()})
	check(t, err)
	if _, err := loop.Round(t.Context()); !errors.Is(err, ErrNotTreasurer) {
		t.Errorf("the former treasurer's loop: %v", err)
	}
	wantProblems(t, &Treasurer{Farm: as{w, "bob"}, Bank: second}, "former treasurer")
	if first.orders != 1 || second.orders != 0 || len(w.own("carol").Payouts) != 0 {
		t.Errorf("the banks got %d and %d orders, and carol sees %v", first.orders, second.orders, w.own("carol").Payouts)
	}
}

// Two machines that want the same transfer at the same moment make two.
func TestTwinTakesTheNextNumber(t *testing.T) {
	w := newWorld(t)
	wantProblems(t, &Treasurer{Farm: as{w, TreasurerName}, Bank: &fakeBank{payments: []bank.Payment{payment("a", "alice", 5)}}})
	w.around = func(by string, m build.Command) (build.Outcome, error) {
		w.around = nil
		w.Apply(w.Sign(fsmtest.Key(by), m.Type, m.Payload))
		return w.Apply(m)[0], nil
	}
	sent, err := Spender{as{w, "alice"}, t.TempDir()}.Spend(t.Context(), build.Spend{To: idOf("bob"), Amount: 1}, func(Spent) error { return nil })
	if has := w.own("bob").Available; err != nil || sent.Number != 2 || has != 2 {
		t.Errorf("number %d, bob has %d: %v", sent.Number, has, err)
	}
}
