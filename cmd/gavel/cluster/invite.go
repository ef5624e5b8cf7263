package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/shortid"
	"gavel/internal/display/words"
	"gavel/internal/kube"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// DefaultStake is the default of gavel up --stake. A command's first build locks about 25 credits of it.
const DefaultStake = 100 * escrow.One

// sellerLine returns the command with which a seller uses an invitation. It is empty unless the invitation is for a
// worker in a pool with prices. It lacks the invitation's text, because standard error often goes into a log.
func sellerLine(v *invitation.Invitation, pools []*gavelv1.Pool) string {
	hasPrices := func(p *gavelv1.Pool) bool { return p.Name == v.Pool && p.Lane != build.LaneHouse.String() }
	if v.Role != escrow.Worker || !slices.ContainsFunc(pools, hasPrices) {
		return ""
	}
	line := fmt.Sprintf("%s INVITATION --rate %s", invitation.UpCommand, buildsize.DefaultRate)
	if v.Stake > 0 { // a sponsor lends the stake
		return line
	}
	return fmt.Sprintf("%s --stake %s", line, DefaultStake)
}

// inviteCommand returns the command gavel cluster invite.
func inviteCommand() *cobra.Command {
	var worker, reusable, list bool
	var revoke, release string
	var reuse client.Reuse
	var stake cli.Credits
	o := client.Invite{Role: escrow.Coordinator}
	c := connect.Command(&cobra.Command{
		Use:   "invite",
		Short: "print the line with which one more machine joins the farm",
		Long: `Prints the line with which one more machine joins the farm, as coordinator or as
worker. Run that line on the new machine. It is good once, and it is a secret
until it is used or expires. This command needs the admin's key.

  gavel cluster invite --farm farm
  gavel cluster invite --farm farm --worker --operator acme

gavel up --join takes the invitation too. It joins and then runs the machine.
In a pool with prices, a seller adds --rate and --stake to that command.

Workers of one operator never validate each other in a pool with prices, so name
the company or person that really controls the machine.

In such a pool a sponsor lends the worker its stake, so that it can work at once.
What the worker earns goes to the sponsor until the loan is repaid; then the
stake is its own. Stake that it withdraws earlier returns to the sponsor. gavel
account shows the loans, and gavel keys revoke NAME takes one back.

A reusable invitation is for machines that come and go. Any number may join with
it, and --at-once of them may be there at one time:

  gavel cluster invite --worker --operator acme --reusable --at-once 50

While it is valid, builds wait for its workers to come. The record of one that
has gone expires: its stake goes back to the sponsor, and what it has earned
beyond the loan goes to --payee.

--list shows the invitations that still admit somebody, without their secrets.
--revoke takes an id from that list, or the invitation itself:

  gavel cluster invite --list
  gavel cluster invite --revoke 3f9a1c0b77de

The list lacks an invitation for one machine that was made under rules 13 or by
gavel 0.8, and any that is newer than the backup of a restored farm. A new
admin's key ends all invitations.

With --kubernetes the command runs in the Helm chart's pod RELEASE-admin until
SIGTERM. It takes the admin's key from the Secret RELEASE-keys, and logs in with
it. It writes the invitation into the Secret RELEASE-invitations, and replaces it
after a third of its life, or when that Secret is deleted. It revokes the one that
it replaces, and never replaces one that was revoked.`,
		Args: cli.Wants(),
	}, connect.Admin, "with --list: print JSON", func(ctx context.Context, call *connect.Call) error {
		given := call.Command.Flags().Changed
		switch {
		case list && given("revoke"):
			return cli.Usage("give either --list or --revoke")
		case call.JSON && !list:
			return cli.Usage("--json is for the list of invitations: add --list")
		case list:
			return listInvitations(ctx, call)
		case given("revoke"):
			return revokeInvitation(ctx, call, revoke)
		}
		if reusable {
			o.Reuse = &reuse
			if !given("expires") {
				o.Life = client.MaxInvitationLife
			}
		}
		switch o.Stake = stake.Asked(); {
		case reusable && (!worker || !given("at-once")):
			return cli.Usage("--reusable is for workers, and needs a limit: add --worker and --at-once N")
		case !reusable && slices.ContainsFunc([]string{"at-once", "wait", "forget-after", "payee", "kubernetes"}, given):
			return cli.Usage("--at-once, --wait, --forget-after, --payee and --kubernetes are for a reusable invitation: add --reusable")
		case min(reuse.Wait, reuse.ForgetAfter) < time.Second || max(reuse.Wait, reuse.ForgetAfter) > 24*time.Hour:
			return cli.Usage("--wait and --forget-after must be between 1s and 24h")
		case worker && o.Operator == "":
			return cli.Usage("the worker's operator is missing: give --operator NAME")
		case worker:
			o.Role = escrow.Worker
		case o.Stake != nil || o.Sponsor != "" || o.Pool != "":
			return cli.Usage("--stake, --sponsor and --pool are for a worker: add --worker")
		}
		if err := cli.CheckName("an operator", o.Operator); err != nil && o.Operator != "" {
			return err
		}
		if release != "" {
			return kube.RenewInvitation(ctx, release, call.Farm, o, call.Term.Say)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		v, err := f.Invite(ctx, &o)
		if err != nil {
			return err
		}
		term := call.Term
		info, _ := f.Info(ctx) // only for advice
		if info.GetSimulated() {
			term.Say("warning: this is a trial farm, which gavel up made on one machine. Its attestations say SIMULATED for ever, also with more machines, and other people's checks count it as one machine. gavel up --machines N makes a real farm")
		}
		if v.Stake > 0 {
			term.Say("%s lends the worker a stake of %s credits when it joins", o.Sponsor, v.Stake)
		}
		if !reusable {
			term.Say("run this line on the new %v within %s. It is good once; keep it secret until then", v.Role, words.Lasting(o.Life))
		} else {
			if reuse.Payee != "" {
				term.Say("%s gets what a worker has earned when its record expires (--payee)", reuse.Payee)
			}
			term.Say("run this line on each new worker within %s, or give it to gavel worker --join-file. It admits %s at once; keep it secret", words.Lasting(o.Life), words.Count(reuse.AtOnce, "worker"))
		}
		term.Say("its id is %s, for gavel cluster invite --revoke", shortid.Of(v.ID()))
		if _, err := fmt.Fprintln(term.Out, v.Command()); err != nil { // the terminal would hide it
			return err
		}
		if line := sellerLine(v, info.GetPools()); line != "" && !reusable {
			term.Say("a seller gives that line's last word to this command instead, with her own numbers: %s", line)
		}
		return nil
	})
	f := c.Flags()
	f.DurationVar(&o.Life, "expires", time.Hour, "how long the invitation is valid; a reusable one 720h unless given")
	f.BoolVar(&worker, "worker", false, "invite a worker, not a coordinator")
	f.StringVar(&o.Operator, "operator", "", "the `NAME` of the operator that the machine belongs to; a new name admits a new operator")
	f.StringVar(&o.Pool, "pool", "", "the worker's `POOL` (default: the farm's first)")
	f.Var(&stake, "stake", "the stake that the worker is lent, in credits (default: 500; none in a private pool, or with a treasurer and no --sponsor)")
	f.StringVar(&o.Sponsor, "sponsor", "", "the `ACCOUNT` that lends the stake (default: the richest of treasury, admin and coordinators)")
	f.BoolVar(&reusable, "reusable", false, "let any number of workers join with it, one after the other")
	f.IntVar(&reuse.AtOnce, "at-once", 0, "with --reusable: at most `N` of its workers are there at one time, up to 512")
	f.DurationVar(&reuse.Wait, "wait", client.DefaultLinger, "with --reusable: how long a build waits for its workers to come")
	f.DurationVar(&reuse.ForgetAfter, "forget-after", client.DefaultLinger, "with --reusable: after how long the record of a gone worker expires")
	f.StringVar(&reuse.Payee, "payee", "", "with --reusable: the `ACCOUNT` that gets an expired worker's own credits (default: the sponsor)")
	f.StringVar(&release, "kubernetes", "", "with --reusable: keep the invitation valid in a Secret of this Helm `RELEASE`")
	f.BoolVar(&list, "list", false, "make no invitation, but list those that still admit somebody")
	f.StringVar(&revoke, "revoke", "", "make no invitation, but revoke this `INVITATION`: its id, its line, or its record from gavel restore")
	return c
}
