package payments

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hpke"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

func (w *world) does(code build.Code, by string, kind build.Type, payload wire.Record) {
	w.t.Helper()
	if out := w.Apply(w.Command(fsmtest.Key(by), kind, payload))[0]; out.Code != code {
		w.t.Fatalf("%v by %s: code %d (%s), want %d", kind, by, out.Code, out.Detail, code)
	}
}

// dealt returns the deal of a group of one, and its key.
func (w *world) dealt(c beacon.Ceremony) ([]byte, beacon.GroupKey) {
	to, err := hpke.DHKEM(ecdh.X25519()).GenerateKey()
	check(w.t, err)
	dealing, err := beacon.NewDealing(rand.Reader, c, 1)
	check(w.t, err)
	deal, err := dealing.Deal([]hpke.PublicKey{to.PublicKey()})
	check(w.t, err)
	group, err := beacon.Assemble(c, []*beacon.Deal{deal})
	check(w.t, err)
	return wire.Encode(deal), group.Key
}

// restore puts a snapshot back and recovers the farm. It returns the recovery's id.
func (w *world) restore(snapshot []byte) build.ID {
	check(w.t, w.FSM.Restore(bytes.NewReader(snapshot)))
	var m build.Recover
	var c beacon.Ceremony
	w.FSM.Read(func(st *raftfsm.State) { m.Roster, c = st.NextRecovery() })
	r := &m.Roster
	r.Members, r.Addresses = w.Genesis.Coordinators, []build.Addresses{{}}
	m.Deal, r.GroupKey = w.dealt(c)
	r.Endorsements = []build.Vouch{{Coordinator: idOf("admin"), Signature: ed25519.Sign(fsmtest.Admin.Private(), r.SigningBytes(c.Cluster))}}
	w.does(build.Done, "admin", build.TypeRecover, &m)
	return r.ID(c.Cluster)
}

// After a backup the bank paid a payout that the backup has as held, and two that it does not have. One of
// those was of credits that came after the backup.
func TestPayoutsSinceABackupAreNotPaidTwice(t *testing.T) {
	w := newWorld(t)
	cluster, alice, bob := w.Genesis.Digest(), idOf("alice"), idOf("bob")
	deal, _ := w.dealt(beacon.Ceremony{Cluster: cluster, Members: 1})
	w.does(build.Done, "c", build.TypeDeal, &build.Deal{Deal: deal})
	w.does(build.Done, "c", build.TypeComplain, &build.Complain{})
	w.does(build.Done, TreasurerName, build.TypeDeposit, &build.Deposit{Reference: "a", Account: alice, Amount: 100 * escrow.One})
	w.does(build.Done, "alice", build.TypePayout, &build.Spend{Number: 1, Amount: 10 * escrow.One})
	_, backup := w.FSM.Snapshot()
	line := func(name string, number uint64, amount int) string {
		return fmt.Sprintf("%s,%s,%d\n", build.PayoutReference((&build.Spend{Number: number}).Movement(cluster, idOf(name))), name, amount)
	}
	accounts, _ := as{w, ""}.Accounts(t.Context())
	paid, _, err := LostPayouts([]byte("reference,account,amount\n"+line("alice", 3, 20)+line("bob", 1, 5)+line("alice", 1, 10)), cluster, accounts)
	check(t, err)

	m := &build.Reconcile{Recovery: w.restore(backup), Paid: paid}
	w.Restart()
	w.does(build.CodeWrongState, "alice", build.TypePayout, &build.Spend{Number: 2, Amount: 90 * escrow.One})
	w.does(build.CodeWrongState, "alice", build.TypeTransfer, &build.Spend{Number: 2, To: bob, Amount: 90 * escrow.One})
	w.does(build.CodeWrongState, "alice", build.TypePayoutStep, &build.PayoutStep{Account: alice, Number: 1, State: build.PayoutCancelled})
	w.does(build.CodeNotAllowed, "alice", build.TypeReconcile, &build.Reconcile{Recovery: m.Recovery, Done: true})
	w.does(build.CodeWrongState, TreasurerName, build.TypeReconcile, &build.Reconcile{Done: true})
	w.does(build.CodeMalformed, TreasurerName, build.TypeReconcile, &build.Reconcile{Recovery: m.Recovery, Paid: append(paid[:3:3], paid[0])})
	if own := w.own("alice"); own.Available != int64(90*escrow.One) || own.Payouts[0].Waits == "" {
		t.Fatalf("after a refusal alice has %v", own)
	}
	w.does(build.Done, TreasurerName, build.TypeDeposit, &build.Deposit{Reference: "b", Account: bob, Amount: 5 * escrow.One})
	w.does(build.Done, TreasurerName, build.TypeReconcile, m)
	m.Done = true
	w.does(build.Done, TreasurerName, build.TypeReconcile, m)
	w.Restart()
	if a, b := w.own("alice"), w.own("bob"); a.Available != int64(70*escrow.One) || a.NextNumber != 4 || b.Available != 0 {
		t.Errorf("alice has %v, bob %v", a, b)
	}
	w.FSM.Read(func(st *raftfsm.State) {
		if out := st.Ledger().Burned(); out != 35*escrow.One {
			t.Errorf("%v credits have left, and the bank has paid 35", out)
		}
	})
	m.Paid = []build.LostPayout{{Account: alice, Number: 4, Amount: escrow.One}}
	w.does(build.CodeWrongState, TreasurerName, build.TypeReconcile, m)
	w.does(build.Done, "alice", build.TypePayout, &build.Spend{Number: 4, Amount: escrow.One})
}

// Bob earned credits after the backup and was paid. Sam joined after it. Both once made all payouts wait.
func TestAnAccountThatCannotCoverItsLostPayoutOwesItAlone(t *testing.T) {
	w := newWorld(t)
	cluster, alice, bob, sam := w.Genesis.Digest(), idOf("alice"), idOf("bob"), idOf("sam")
	deal, _ := w.dealt(beacon.Ceremony{Cluster: cluster, Members: 1})
	w.does(build.Done, "c", build.TypeDeal, &build.Deal{Deal: deal})
	w.does(build.Done, "c", build.TypeComplain, &build.Complain{})
	deposit := func(reference string, to build.ID, amount escrow.Credits) {
		w.does(build.Done, TreasurerName, build.TypeDeposit, &build.Deposit{Reference: reference, Account: to, Amount: amount * escrow.One})
	}
	deposit("a", alice, 100)
	deposit("b", bob, 2)
	_, backup := w.FSM.Snapshot()
	accounts, _ := as{w, ""}.Accounts(t.Context())
	table := func(name string, of build.ID) []byte {
		return fmt.Appendf(nil, "reference,account,amount\n%s,bob,5\n%s,%s,7\n", referenceOf(cluster, bob, 1), referenceOf(cluster, of, 1), name)
	}
	if _, _, err := LostPayouts(table("alcie", alice), cluster, accounts); err == nil || !strings.Contains(err.Error(), "belongs to the account alice") {
		t.Errorf("a mistyped name gets %v", err)
	}
	paid, strangers, err := LostPayouts(table("sam", sam), cluster, accounts)
	check(t, err)
	m := &build.ReconcileAll{Reconcile: build.Reconcile{Recovery: w.restore(backup), Paid: paid}, Strangers: strangers}
	owes := func(want string) {
		t.Helper()
		w.Restart()
		got := ""
		for _, o := range w.own(TreasurerName).Overpaid {
			got += fmt.Sprintf("%s %s;", o.Name, escrow.Credits(o.Owed))
		}
		if got != want {
			t.Errorf("the debts are %q, want %q", got, want)
		}
	}
	w.does(build.CodeNotAllowed, "alice", build.TypeReconcileAll, m)
	w.does(build.CodeMalformed, TreasurerName, build.TypeReconcileAll, &build.ReconcileAll{Reconcile: m.Reconcile, Strangers: append(strangers[:1:1], strangers...)})
	owes("")
	w.does(build.Done, TreasurerName, build.TypeReconcileAll, m)
	m.Done = true
	w.does(build.Done, TreasurerName, build.TypeReconcileAll, m)
	owes("bob 3;sam 7;")
	if len(w.own("alice").Overpaid) != 0 || len(w.own("bob").Overpaid) != 1 {
		t.Errorf("alice sees %v, bob %v", w.own("alice").Overpaid, w.own("bob").Overpaid)
	}

	w.does(build.Done, "alice", build.TypePayout, &build.Spend{Number: 1, Amount: 10 * escrow.One})
	w.does(build.Done, "alice", build.TypeTransfer, &build.Spend{Number: 2, To: bob, Amount: escrow.One})
	w.does(build.CodeFunds, "bob", build.TypePayout, &build.Spend{Number: 2, Amount: escrow.One})
	owes("bob 2;sam 7;")
	deposit("b2", bob, 3)
	w.does(build.Done, "bob", build.TypePayout, &build.Spend{Number: 2, Amount: escrow.One})

	w.does(build.CodeExists, "namesake", build.TypeOpen, &build.Open{Key: fsmtest.Key("namesake").PublicPKIX(), Name: "sam"})
	w.does(build.Done, "sam", build.TypeOpen, &build.Open{Key: fsmtest.Key("sam").PublicPKIX(), Name: "sam"})
	deposit("s", sam, 50)
	owes("")
	if own := w.own("sam"); own.Available != int64(43*escrow.One) || own.NextNumber != 2 {
		t.Errorf("sam, with his old key, has %v", own)
	}
	w.does(build.CodeWrongState, "sam", build.TypePayout, &build.Spend{Number: 1, Amount: escrow.One}) // the bank has paid that reference
	w.does(build.Done, "sam", build.TypePayout, &build.Spend{Number: 2, Amount: escrow.One})
	w.FSM.Read(func(st *raftfsm.State) {
		if out := st.Ledger().Burned(); out != 12*escrow.One {
			t.Errorf("%v credits have left, and the bank has paid 12", out)
		}
	})
}
