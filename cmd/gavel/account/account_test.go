package account

import (
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/escrow"
)

func TestLedgerBalance(t *testing.T) {
	good := LedgerReport{Minted: 100, Burned: 10, Total: 90, Accounts: []AccountReport{{Available: 50, Held: 5, Stake: 5}, {Available: 30}}}
	if !good.Balanced() {
		t.Error("a balanced ledger does not balance")
	}
	for name, spoil := range map[string]func(*LedgerReport){
		"too much": func(r *LedgerReport) { r.Accounts[1].Available++ }, "below zero": func(r *LedgerReport) { r.Accounts[0].Held, r.Accounts[1].Held = -1, 6 },
		"total": func(r *LedgerReport) { r.Total++ }, "burned": func(r *LedgerReport) { r.Burned++ },
	} {
		r := good
		r.Accounts = slices.Clone(good.Accounts)
		spoil(&r)
		if r.Balanced() {
			t.Errorf("%s: balances", name)
		}
	}
}

func TestAccountsAreListedInOrder(t *testing.T) {
	var got []string
	list := []AccountReport{{Name: "worker-10", Role: "worker"}, {Name: "treasury", Role: "treasury"}, {Name: "worker-2", Role: "worker"}, {Name: "escrow-1", Role: "escrow"}, {Name: "requester", Role: "requester"}}
	slices.SortFunc(list, compareAccounts)
	for _, a := range list {
		got = append(got, a.Name)
	}
	if want := []string{"requester", "worker-2", "worker-10", "treasury", "escrow-1"}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	if name := accountName(&gavelv1.Account{Id: samplebuilds.ID(9), Role: escrow.Escrow.String()}); name != "escrow-09090909" {
		t.Errorf("an escrow is called %q", name)
	}
}

// A seller saw only the word "returned" when the treasurer did not know where to pay her.
func TestThePayoutListExplainsALastPayoutThatWasReturned(t *testing.T) {
	for states, want := range map[string]bool{"paid returned": true, "returned paid": false} {
		own := new(gavelv1.BooksResponse)
		for state := range strings.FieldsSeq(states) {
			own.Payouts = append(own.Payouts, &gavelv1.Payout{State: state})
		}
		var said strings.Builder
		err := writePayouts(&cli.Terminal{Out: &said, Err: &said}, own, false)
		if err != nil || strings.Contains(said.String(), "where to pay you") != want {
			t.Errorf("the list of %s is %q, %v", states, said.String(), err)
		}
	}
}
