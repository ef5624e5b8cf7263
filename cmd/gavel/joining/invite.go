// Package joining has the commands that invite a machine to a farm and that make it a worker. It
// starts no node. A worker's key is made on its machine and never leaves it.
package joining

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/escrow"
)

// InviteCommand makes gavel cluster invite.
func InviteCommand() *cobra.Command {
	var farm, key string
	var worker bool
	var stake cli.Credits
	o := client.Invite{Role: escrow.Coordinator}
	c := &cobra.Command{
		Use:   "invite",
		Short: "print the line with which one more machine joins the farm",
		Long: `Prints the line with which one more machine joins the farm, as coordinator or as
worker. Run that line on the new machine. It is good once, and it is a secret
until it is used or expires. This command needs the admin's key.

  gavel cluster invite --farm farm
  gavel cluster invite --farm farm --worker --operator acme

Workers of one operator never validate each other in a pool with prices, so name
the company or person that really controls the machine.

In such a pool a sponsor lends the worker its stake, so that it can work at once.
What the worker earns goes to the sponsor until the loan is repaid; then the
stake is its own. Stake that it withdraws earlier returns to the sponsor. gavel
account shows the loans, and gavel keys revoke NAME takes one back.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			switch o.Stake = stake.Asked(); {
			case worker && o.Operator == "":
				return cli.Usage("a worker belongs to an operator: give --operator NAME")
			case worker:
				o.Role = escrow.Worker
			case o.Stake != nil || o.Sponsor != "" || o.Pool != "":
				return cli.Usage("--stake, --sponsor and --pool are for a worker: add --worker")
			}
			if err := cli.CheckName("an operator", o.Operator); err != nil && o.Operator != "" {
				return err
			}
			f, err := client.ConnectAdmin(ctx, farm, key)
			if err != nil {
				return err
			}
			defer f.Close()
			v, err := f.Invite(ctx, &o)
			if err != nil {
				return err
			}
			term := cli.NewTerminal(c)
			if v.Stake > 0 {
				term.Say("%s lends the worker a stake of %s credits when it joins", o.Sponsor, v.Stake)
			}
			term.Say("run this line on the new %v within %s. It is good once; keep it secret until then", v.Role, words.Lasting(o.Life))
			_, err = fmt.Fprintln(c.OutOrStdout(), v.Command()) // the terminal would hide it
			return err
		}),
	}
	cli.FarmFlag(c, &farm)
	cli.AdminKeyFlag(c, &key)
	f := c.Flags()
	f.DurationVar(&o.Life, "expires", time.Hour, "how long the invitation is valid")
	f.BoolVar(&worker, "worker", false, "invite a worker, not a coordinator")
	f.StringVar(&o.Operator, "operator", "", "the `NAME` of the operator that the machine belongs to; a new name admits a new operator")
	f.StringVar(&o.Pool, "pool", "", "the worker's `POOL` (default: the farm's first)")
	f.Var(&stake, "stake", "the stake that the worker is lent, in credits (default: 500; none in a private pool, or with a treasurer and no --sponsor)")
	f.StringVar(&o.Sponsor, "sponsor", "", "the `ACCOUNT` that lends the stake (default: the richest of treasury, admin and coordinators)")
	return c
}
