package account

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/money/bank"
	"gavel/internal/money/payments"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// TreasurerCommand returns the command gavel treasurer.
func TreasurerCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "treasurer",
		Short: "take money in and pay it out, through a bank",
		Long: `A treasurer books the money that a bank receives, and has the bank pay accounts
that ask for a payout. The farm keeps the books and holds no money.

  gavel up --farm farm --treasurer new &
  gavel treasurer run --folder bank --farm farm

docs/guides/MARKET.md is the manual.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(
		treasurerSetCommand(), treasurerRunCommand(), treasurerListCommand(), treasurerReconcileCommand(), folderCommand(),
		treasurerStepCommand("send", "mark a payout as sent, before you pay it by hand", build.PayoutSent,
			"Marks a payout as sent. Its owner can then no longer cancel it, so pay only after\nthis command has succeeded. Do not pay by hand while gavel treasurer run is in\nuse, because that gives every sent payout to its bank."),
		treasurerStepCommand("confirm", "book that the bank has paid a payout", build.PayoutPaid,
			"Books that the bank has paid a payout that was sent. Its credits leave the farm."),
		treasurerStepCommand("return", "give a payout's credits back to its account", build.PayoutReturned,
			"Gives a payout's credits back to its account. If the payout was sent, first stop\ngavel treasurer run and make sure that the bank will never pay it."),
	)
	return c
}

// treasurerRole is the connect.Role, with its help text for --key, of the commands that call asTreasurer.
var treasurerRole = connect.Requester.WithKeyUsage("the treasurer's key, a `FILE` (default: $GAVEL_KEY, else keys/treasurer in the farm's directory, else that of gavel login)")

// asTreasurer connects to the farm, and calls do with the connection and the current books. It fails unless the key is
// the treasurer's.
func asTreasurer(ctx context.Context, call *connect.Call, do func(*client.Farm, *gavelv1.BooksResponse) error) error {
	at, err := logins.Locate(call.Farm)
	if err != nil {
		return err
	}
	if _, err := os.Stat(at.Dir.Key(payments.TreasurerName)); err == nil && call.Key == "" && at.Dir != "" && os.Getenv(logins.KeyVariable) == "" {
		call.Key = at.Dir.Key(payments.TreasurerName)
	}
	return new(owner).withBooks(ctx, call, func(f *client.Farm, own *gavelv1.BooksResponse) error {
		if err := payments.MustBeTreasurer(own); err != nil {
			return err
		}
		return do(f, own)
	})
}

func treasurerSetCommand() *cobra.Command {
	var m build.SetTreasurer
	c := connect.Command(&cobra.Command{
		Use:   "set KEY.pub",
		Short: "name the farm's treasurer, or another one",
		Long: `Lets the admin name the treasurer, or replace it. From then on nobody can mint or
burn credits, for good. A farm that has minted credits cannot get a treasurer.

  gavel keys new anna
  gavel treasurer set anna.pub --name anna --farm farm

If the key has no account yet, it gets one of that --name.`,
		Args: cli.Wants("KEY.pub"),
	}, connect.Admin, connect.NoJSON, func(ctx context.Context, call *connect.Call) (err error) {
		if err := cli.CheckName("an account", m.Name); err != nil {
			return err
		}
		if m.Key, err = payments.ReadPublicKey(call.Args[0]); err != nil {
			return err
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		before, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{Current: true})
		if err != nil {
			return err
		}
		if _, err := f.Do(ctx, build.TypeTreasurer, &m); err != nil {
			if len(before.Treasurer) > 0 && !call.Command.Flags().Changed("name") {
				return cli.NotDone("the treasurer stays (a new key needs a new --name)", err)
			}
			return cli.NotDone("no treasurer was named", err)
		}
		now, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{Current: true})
		if err == nil {
			call.Term.Say("the account %s is the treasurer", now.TreasurerName)
		}
		return err
	})
	c.Flags().StringVar(&m.Name, "name", payments.TreasurerName, "the `NAME` of the account, if the key has none yet")
	return c
}

// treasurerCommand adds the flags and the connection that the treasurer's own commands share.
func treasurerCommand(c *cobra.Command, do func(ctx context.Context, f *client.Farm, own *gavelv1.BooksResponse, args []string, asJSON bool) error) *cobra.Command {
	return connect.Command(c, treasurerRole, "print the result as JSON", func(ctx context.Context, call *connect.Call) error {
		return asTreasurer(ctx, call, func(f *client.Farm, own *gavelv1.BooksResponse) error { return do(ctx, f, own, call.Args, call.JSON) })
	})
}

func treasurerListCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "show the open payouts of all accounts",
		Long:  "Shows the open payouts of all accounts, and why one waits.\n\n  gavel treasurer list --farm farm",
		Args:  cli.Wants(),
	}
	return treasurerCommand(c, func(_ context.Context, _ *client.Farm, own *gavelv1.BooksResponse, _ []string, asJSON bool) error {
		return writePayouts(cli.NewTerminal(c), own, asJSON)
	})
}

func treasurerStepCommand(name, short string, to build.PayoutState, long string) *cobra.Command {
	c := &cobra.Command{Use: name + " PAYOUT", Short: short, Long: long + "\n\n  gavel treasurer " + name + " gv3fa85f64 --farm farm", Args: cli.Wants("PAYOUT")}
	return treasurerCommand(c, func(ctx context.Context, f *client.Farm, own *gavelv1.BooksResponse, args []string, asJSON bool) error {
		return stepPayout(ctx, cli.NewTerminal(c), f, own, args[0], to, asJSON)
	})
}

// treasurerRun has the flags of gavel treasurer run.
type treasurerRun struct {
	program, folder string
	every, timeout  time.Duration
	once, asJSON    bool

	said map[string]bool // in the last round
}

func treasurerRunCommand() *cobra.Command {
	var r treasurerRun
	c := connect.Command(&cobra.Command{
		Use:   "run (--folder DIR | --bank PROGRAM [-- ARGUMENT...])",
		Short: "book a bank's deposits, and send the payouts to it",
		Long: `Books the payments that the bank lists, and has the bank pay the payouts that are
due. It runs until you stop it. It can be killed at any moment, and several can
run at once with the same bank.

  gavel treasurer run --folder bank --farm farm
  gavel treasurer run --bank ./mybank --farm farm -- --config mybank.conf

--folder makes the folder if the farm has had no deposit yet. Later only gavel
treasurer folder DIR init makes one, because a new folder knows no earlier payout.
A PROGRAM of your own is called in two ways, and prints lines of JSON:

  PROGRAM ARGUMENT... incoming
    {"reference":"2026-12-0042","account":"alice","amount":"100"}
  PROGRAM ARGUMENT... pay REFERENCE ACCOUNT AMOUNT
    {"reference":"REFERENCE","status":"paid","amount":"AMOUNT"}

The status is paid, refused or unknown. The program must pay each reference at
most once, and never one that it has refused. Every other answer counts as
unknown, and the payout stays open. With --once the exit status is 1 if
something needs a person.

A payment that names no account is not booked, also if somebody opens that name
later. Correct the name, or book the payment with gavel account deposit.`,
	}, treasurerRole, "print each deposit and payout as a line of JSON", func(ctx context.Context, call *connect.Call) error {
		program, err := r.bank(call.Args, call.Command.ArgsLenAtDash())
		if err != nil {
			return err
		}
		r.asJSON = call.JSON
		return asTreasurer(ctx, call, func(f *client.Farm, _ *gavelv1.BooksResponse) error {
			if err := r.openFolder(ctx, call.Term, f); err != nil {
				return err
			}
			return r.loop(ctx, call.Term, &payments.Treasurer{Farm: booksOf(f), Bank: program, Dir: r.misnamedDir(f)})
		})
	})
	f := c.Flags()
	f.StringVar(&r.program, "bank", "", "the `PROGRAM` that talks to the bank")
	f.StringVar(&r.folder, "folder", "", "the bank is the folder of files in this `DIR`")
	f.DurationVar(&r.every, "every", 10*time.Second, "the pause between two rounds")
	f.DurationVar(&r.timeout, "timeout", time.Minute, "how long one call of the program may take")
	f.BoolVar(&r.once, "once", false, "make one round and exit")
	return c
}

// bank validates the flags, and returns the bank program that they select. dash is the number of arguments before "--",
// or -1.
func (r *treasurerRun) bank(args []string, dash int) (p bank.Program, err error) {
	p.Timeout = r.timeout
	switch {
	case (r.program == "") == (r.folder == ""):
		return p, cli.Usage("name one bank: give --folder DIR or --bank PROGRAM")
	case len(args) > 0 && (dash != 0 || r.folder != ""):
		return p, cli.Usage("%q is one argument too many: put the arguments of the --bank program after --", args[0])
	case r.every <= 0 || r.timeout <= 0:
		return p, cli.Usage("--every and --timeout need a time above 0, such as 10s")
	case r.folder != "":
		r.program, err = os.Executable()
		args = []string{"treasurer", "folder", "--", r.folder}
	default:
		if r.program, err = exec.LookPath(r.program); err != nil {
			return p, cli.Usage("--bank: %v. Give a program's path, and its arguments after --", err)
		}
	}
	p.Command = append([]string{r.program}, args...)
	return p, err
}

// openFolder checks the folder of --folder, and says how the treasurer uses it. It makes the folder only for a farm that
// has had no deposit. Later a mistyped name would give a bank that has forgotten its payouts, and could pay one twice.
func (r *treasurerRun) openFolder(ctx context.Context, term *cli.Terminal, f *client.Farm) error {
	if r.folder == "" {
		return nil
	}
	folder := bank.Folder{Dir: r.folder}
	if missing := folder.Check(); missing != nil {
		ledger, _, err := ReadLedger(ctx, f)
		if err != nil {
			return err
		}
		if ledger.Minted > 0 {
			return cli.Refused(fmt.Errorf("the farm has had deposits, so check the folder's name. %w", missing))
		}
		if err := folder.Init(); err != nil {
			return cli.Refused(fmt.Errorf("creating the bank folder: %w", err))
		}
	}
	if !r.once {
		for _, step := range folder.Steps() {
			term.Say("%s", step)
		}
	}
	return nil
}

// misnamedDir returns the directory for payments.Treasurer.Dir. A bank's folder has it, so that all its treasurers share it.
func (r *treasurerRun) misnamedDir(f *client.Farm) string {
	if r.folder != "" {
		return bank.Folder{Dir: r.folder}.Misnamed()
	}
	return filepath.Join(string(logins.Keep(f.Cluster())), "misnamed")
}

func (r *treasurerRun) loop(ctx context.Context, term *cli.Terminal, t *payments.Treasurer) error {
	for {
		round, err := t.Round(ctx)
		fatal := r.once || errors.Is(err, payments.ErrNotTreasurer) || errors.Is(err, payments.ErrNoMemory)
		if err != nil && !fatal && ctx.Err() == nil {
			round.Problems = append(round.Problems, fmt.Errorf("%w. The next round will try again", err))
		}
		if err := r.report(term, round); err != nil {
			return err
		}
		switch {
		case err != nil && fatal:
			return notRepeated("the round has not ended", err)
		case r.once && len(round.Problems) > 0:
			return fmt.Errorf("%s could not be resolved. Everything else is booked", words.Count(len(round.Problems), "problem"))
		case r.once, !retry.Pause(ctx, r.every):
			return nil
		}
	}
}

// report prints the events and problems of a round of the treasurer's work, except those that the previous round also
// had.
func (r *treasurerRun) report(term *cli.Terminal, round payments.Round) error {
	was := r.said
	r.said = map[string]bool{}
	fresh := func(text string) bool { r.said[text] = true; return !was[text] }
	for _, e := range round.Events {
		text := fmt.Sprintf("%s %s: %s credits for %s", e.What, e.Reference, escrow.Credits(e.Amount), e.Account)
		if e.What == bank.Unknown {
			text = fmt.Sprintf("waiting for the bank with %s: %s credits for %s", e.Reference, escrow.Credits(e.Amount), e.Account)
		}
		if e.Reason != "" {
			text += "; " + e.Reason
		}
		switch {
		case !fresh(text):
		case !r.asJSON:
			term.Print("%s", text)
		default:
			if err := json.NewEncoder(term.Out).Encode(e); err != nil {
				return err
			}
		}
	}
	for _, err := range round.Problems {
		if fresh(err.Error()) {
			term.Say("%s", err.Error())
		}
	}
	return nil
}

func folderCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "folder DIR (init | incoming | pay REFERENCE ACCOUNT AMOUNT)",
		Short: "the bank program for a folder of files",
		Long: `The bank program that gavel treasurer run --folder DIR calls. init makes the
folder, and incoming shows how its files are read.

  gavel treasurer folder bank init
  gavel treasurer folder bank incoming

  incoming/*.csv   you put received payments here: reference,account,amount
  payees.csv       you list where each account is paid: account,destination
  outgoing/        gets one file for each payout. Pay it, then move the file
  paid/, refused/  to one of these`,
		Args: cobra.MinimumNArgs(2),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			folder := bank.Folder{Dir: args[0]}
			switch {
			case args[0] == "":
			case args[1] == "init" && len(args) == 2:
				if err := folder.Init(); err != nil {
					return fmt.Errorf("creating the bank folder: %w", err)
				}
				cli.NewTerminal(c).Say("%s is a bank's folder: list in its payees.csv where each account is paid", args[0])
				return nil
			case args[1] == "incoming" && len(args) == 2:
				payments, problems := folder.Incoming(ctx)
				return bank.WritePayments(c.OutOrStdout(), payments, problems)
			case args[1] == "pay" && len(args) == 5:
				amount, err := parseAmount(args[4])
				if err != nil {
					return err
				}
				order := bank.Payment{Reference: args[2], Account: args[3], Amount: amount}
				answer, err := folder.Pay(ctx, order)
				if err != nil {
					return err
				}
				return bank.WriteAnswer(c.OutOrStdout(), order, answer)
			}
			return cli.Usage("usage: %s", c.UseLine())
		}),
	}
}

// maxPaidBytes limits the size of the file that lists the payouts that the bank has already paid. It is enough for
// build.MaxLostPayouts lines.
const maxPaidBytes = 1 << 20

func treasurerReconcileCommand() *cobra.Command {
	var none, more bool
	c := &cobra.Command{
		Use:   "reconcile [FILE]",
		Short: "after a recovery, book the payouts that the farm has lost",
		Long: `Books the payouts that the bank has paid and a recovered farm may have lost.
Transfers and payouts wait for this, or their credits could leave twice.

  gavel treasurer run --once --folder bank --farm farm  # books lost deposits
  gavel treasurer reconcile paid.csv --farm farm
  gavel treasurer reconcile --none --farm farm          # the bank paid nothing

FILE has the columns reference, account and amount, with a line for each payout
that the bank has paid since the time that the recovery names, at most 1024. Wait
until the bank has no payment open. All lines are booked, or none.

An account may lack the credits, or the farm may have lost the account too. That
account then owes the rest, and its next credits repay it. The others go on.`,
		Args: cobra.MaximumNArgs(1),
	}
	c.Flags().BoolVar(&none, "none", false, "the bank has paid nothing that the farm lacks")
	c.Flags().BoolVar(&more, "more", false, "another file follows, so transfers and payouts still wait")
	return treasurerCommand(c, func(ctx context.Context, f *client.Farm, own *gavelv1.BooksResponse, args []string, asJSON bool) error {
		m := &build.ReconcileAll{Reconcile: build.Reconcile{Recovery: f.Rosters().RecoveryID(f.Cluster()), Done: !more}}
		switch {
		case none == (len(args) == 1):
			return cli.Usage("give either a FILE that lists the bank's completed payouts, or --none")
		case m.Recovery == build.ID{}:
			return cli.Refused(errors.New("there is nothing to reconcile: this command is for a farm after a recovery, and this farm was never recovered"))
		case !none:
			text, err := farmdir.ReadFile(args[0], maxPaidBytes)
			if err != nil {
				return cli.Refused(err)
			}
			accounts, err := booksOf(f).Accounts(ctx)
			if err != nil {
				return err
			}
			if m.Paid, m.Strangers, err = payments.LostPayouts(text, f.Cluster(), accounts); err != nil {
				return cli.Usage("%s: %v", args[0], err)
			}
		}
		if err := bookOverpaid(ctx, f, build.Rules(own.Rules), m); err != nil {
			return err
		}
		now, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{Current: true})
		if err != nil {
			return fmt.Errorf("the payouts are booked, but asking for the debts failed: %w", err)
		}
		term, paid := cli.NewTerminal(c), len(m.Paid)+len(m.Strangers)
		if asJSON {
			return term.JSON(addOverpaid(map[string]any{"paid": paid, "done": m.Done}, now))
		}
		term.Say("payouts that the books now have as paid: %d", paid)
		sayOverpaid(term, now)
		if m.Done {
			term.Say("transfers and payouts go on")
		}
		return nil
	})
}
