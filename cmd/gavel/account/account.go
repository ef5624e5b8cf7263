package account

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// LedgerReport is the JSON output of gavel account, in micro-credits.
type LedgerReport struct {
	Accounts []AccountReport `json:"accounts"`
	Minted   int64           `json:"minted"`
	Burned   int64           `json:"burned"`
	Total    int64           `json:"total"`
	// Treasurer is the name of the treasurer's account, if the farm has one. Minted is then the sum of the deposits, and
	// Burned the sum of the payouts.
	Treasurer string `json:"treasurer,omitempty"`
}

type AccountReport struct {
	Name      string `json:"name"`
	Role      string `json:"role"`
	Available int64  `json:"available"`
	Held      int64  `json:"held"`
	Stake     int64  `json:"stake"`
	// Loan is the amount that a worker still owes to Sponsor, the account that lent it its stake.
	Loan    int64  `json:"loan,omitempty"`
	Sponsor string `json:"sponsor,omitempty"`
}

// ReadLedger reads all accounts.
func ReadLedger(ctx context.Context, f *client.Farm) (*LedgerReport, *gavelv1.AccountsResponse, error) {
	answer, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return nil, nil, fmt.Errorf("asking for the accounts: %w", refusal.Plain(err))
	}
	r := &LedgerReport{Accounts: []AccountReport{}, Minted: answer.Minted, Burned: answer.Burned, Total: answer.Total, Treasurer: answer.Treasurer}
	for _, a := range answer.Accounts {
		r.Accounts = append(r.Accounts, AccountReport{Name: accountName(a), Role: a.Role, Available: a.Available, Held: a.Held, Stake: a.Stake, Loan: a.Loan, Sponsor: a.Sponsor})
	}
	slices.SortFunc(r.Accounts, compareAccounts)
	return r, answer, nil
}

// accountRoles is the order in which accounts are listed.
var accountRoles = []escrow.Role{escrow.Requester, escrow.Worker, escrow.Coordinator, escrow.Treasury, escrow.Admin, escrow.Escrow}

// compareAccounts orders by role, then "worker-2" before "worker-10".
func compareAccounts(a, b AccountReport) int {
	role := func(r AccountReport) int {
		return slices.IndexFunc(accountRoles, func(role escrow.Role) bool { return role.String() == r.Role })
	}
	return cmp.Or(cmp.Compare(role(a), role(b)), cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
}

// accountName returns an account's name. A build's escrow has none: its name is made of its
// role and id.
func accountName(a *gavelv1.Account) string {
	if a.Name != "" {
		return a.Name
	}
	return a.Role + "-" + hex.EncodeToString(a.Id[:min(4, len(a.Id))])
}

// Balanced reports whether no balance is negative, and the sum of all accounts equals the credits minted minus the
// credits burned.
func (r *LedgerReport) Balanced() bool {
	var sum int64
	for _, a := range r.Accounts {
		if a.Available < 0 || a.Held < 0 || a.Stake < 0 {
			return false
		}
		sum += a.Available + a.Held + a.Stake
	}
	return sum == r.Total && r.Total == r.Minted-r.Burned
}

func (r *LedgerReport) Find(name string) (AccountReport, bool) {
	for _, a := range r.Accounts {
		if a.Name == name {
			return a, true
		}
	}
	return AccountReport{}, false
}

func Command() *cobra.Command {
	c := connect.Subcommand(&cobra.Command{
		Use:   "account",
		Short: "show accounts, and add or move credits",
		Long: `Shows what every account has: credits that are available, credits that are held
(bonds and stakes in use), and the stake. Then it checks that all accounts
together have what was minted minus what was burned. In a farm with a treasurer
that is deposits minus payouts, and nobody mints or burns.

  gavel account --farm farm --json
  gavel account mint requester 100 --farm farm   # make new credits
  gavel account grant requester 100 --farm farm  # move credits of the treasury
  gavel account burn worker-3 5 --farm farm      # destroy credits
  gavel account admit acme --add w9.pub=rack-1   # admit an operator, its worker
  gavel account open alice --key alice           # open an account of your own
  gavel account transfer bob 5 --key alice       # give credits to another
  gavel account payout all --farm gavel-worker   # get earnings as money

mint, grant, burn and admit need the admin's key, which is the file keys/admin
in the farm's directory. With --json, amounts are in micro-credits. Each build
has an account too, its escrow, until it has settled.`,
		Args: cli.Wants(),
	}, connect.Requester, func(ctx context.Context, call *connect.Call) error {
		f, err := call.Keep(new(owner).dial(ctx, call.Farm, call.Key))
		if err != nil {
			return err
		}
		r, answer, err := ReadLedger(ctx, f)
		if err != nil {
			return err
		}
		if call.JSON {
			return json.NewEncoder(call.Term.Out).Encode(r)
		}
		if own, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{}); err == nil { // an error costs only the warning
			defer sayOverpaid(call.Term, own)
		}
		return r.write(call.Term, answer.Currency)
	})
	c.PersistentFlags().String("farm", "", cli.FarmUsage)
	c.PersistentFlags().Bool("json", false, "print the result as JSON")
	c.AddCommand(
		moneyCommand("grant", "move credits from the treasury to an account", build.TypeGrant),
		moneyCommand("mint", "make new credits and put them into an account", build.TypeMint),
		moneyCommand("burn", "destroy credits of an account", build.TypeBurn),
		admitCommand(), openCommand(),
		depositCommand(), transferCommand(), payoutCommand(),
	)
	return c
}

func (r *LedgerReport) write(term *cli.Terminal, currency string) error {
	t := &ui.Table{PipedRight: true, Columns: []ui.Column{
		{Title: "account"}, {Title: "role"}, {Title: "available", Right: true}, {Title: "held", Right: true}, {Title: "stake", Right: true},
	}}
	for _, a := range r.Accounts {
		t.Row(a.Name, a.Role, escrow.Credits(a.Available), escrow.Credits(a.Held), escrow.Credits(a.Stake))
	}
	if err := t.Print(term); err != nil {
		return err
	}
	for _, a := range r.Accounts {
		if a.Loan > 0 {
			term.Print("%s owes %s %s for its stake", a.Name, a.Sponsor, escrow.Credits(a.Loan))
		}
	}
	in, out := "minted", "burned"
	if r.Treasurer != "" {
		in, out = "deposits", "payouts"
		term.Print("the account %s is the treasurer", r.Treasurer)
	}
	term.Print("total %s %s = %s %s - %s %s", escrow.Credits(r.Total), currency, in, escrow.Credits(r.Minted), out, escrow.Credits(r.Burned))
	if !r.Balanced() {
		return fmt.Errorf("the accounts do not balance, which is a bug in the farm. Leave the farm directory unchanged, and report this error")
	}
	return nil
}

func moneyCommand(name, short string, kind build.Type) *cobra.Command {
	return connect.Subcommand(&cobra.Command{
		Use:   name + " NAME AMOUNT",
		Short: short,
		Long:  "Lets the admin " + short + ". AMOUNT is in credits, such as 12.5.\n\n  gavel account " + name + " requester 12.5 --farm farm\n\nIt needs the admin's key, keys/admin in the farm's directory.",
		Args:  cli.Wants("NAME", "AMOUNT"),
	}, connect.Admin, func(ctx context.Context, call *connect.Call) error {
		amount, err := parseAmount(call.Args[1])
		if err != nil {
			return err
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		id, err := Find(ctx, f, call.Args[0], "nothing was moved")
		if err != nil {
			return err
		}
		if _, err := f.Do(ctx, kind, &build.Money{Account: id, Amount: amount}); err != nil {
			if refused, ok := errors.AsType[*api.RefusedError](err); ok && refused.Code == build.CodeFunds && kind == build.TypeGrant {
				err = fmt.Errorf("%w. Grant less, or first fill the treasury with gavel account mint or gavel account deposit", err)
			}
			return cli.NotDone("nothing was moved", err)
		}
		call.Term.Say("%s: %s credits for %s", name, amount, call.Args[0])
		if !call.JSON {
			return nil
		}
		r, _, err := ReadLedger(ctx, f)
		if err != nil {
			return err
		}
		return json.NewEncoder(call.Term.Out).Encode(r)
	})
}

// Find returns the id of the named account. If there is no such account, the error includes the argument
// `undone`, which is a phrase such as "nothing was moved".
func Find(ctx context.Context, f *client.Farm, name, undone string) ([32]byte, error) {
	_, answer, err := ReadLedger(ctx, f)
	if err != nil {
		return [32]byte{}, err
	}
	for _, a := range answer.Accounts {
		if a.Name == name && len(a.Id) == 32 {
			return [32]byte(a.Id), nil
		}
	}
	return [32]byte{}, cli.Refused(fmt.Errorf("there is no account %q: %s. `gavel account` lists the accounts", name, undone))
}
