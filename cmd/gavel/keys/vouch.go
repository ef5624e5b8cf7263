package keys

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/logins/keychange"
	"gavel/internal/money/payments"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// vouchCommand returns the command gavel keys vouch.
func vouchCommand() *cobra.Command {
	var reason string
	role := connect.Requester.WithKeyUsage("the key `FILE` that signs: the new one, or a coordinator's (default: the coordinators' keys in the farm's directory)")
	c := connect.Command(&cobra.Command{
		Use:   "vouch NEW.pub [LINE]",
		Short: "replace a lost admin key, with no private key leaving its machine",
		Long: `Replaces a lost admin key by the one whose public half is NEW.pub. The new key and
a majority of the coordinators must sign. Each signs on its own machine and prints
a line for the next. The line has no secret.

  gavel keys new admin-2                           # on the admin's machine
  gavel keys vouch admin-2.pub --farm farm         # on a coordinator's
  gavel keys vouch admin-2.pub LINE --key admin-2  # on the admin's; offline
  gavel keys vouch admin-2.pub LINE --farm farm    # on the next coordinator's

The coordinator that finds enough signatures sends the change. Whoever has the new
key owns the farm, so take NEW.pub only from the admin. The directory of gavel up
has the keys of all coordinators, so they all sign in one step.

Only the old key restores older backups, so take a new backup afterwards.`,
		Args: cobra.RangeArgs(1, 2),
	}, role, connect.NoJSON, func(ctx context.Context, call *connect.Call) (err error) {
		p := &keychange.Petition{Rotate: build.Rotate{Reason: reason}}
		if !build.ValidReason(reason) || reason != "" && len(call.Args) > 1 {
			return cli.Usage("--reason is allowed only in the first step, and must be one line of at most %d bytes", build.MaxReasonBytes)
		}
		if p.NewKey, err = payments.ReadPublicKey(call.Args[0]); err != nil {
			return err
		}
		if len(call.Args) == 1 {
			return vouch(ctx, call, p)
		}
		if err := p.Parse(call.Args[1]); err != nil {
			return cli.Refused(err)
		}
		if own, err := logins.LoadKey(ctx, call.Key); call.Key != "" && err == nil && own.ID == build.AccountID(p.NewKey) {
			if err := p.SignAsNewKey(own); err != nil {
				return err
			}
			passOn(call.Term, p, "a coordinator's machine: gavel keys vouch NEW.pub LINE --farm DIR")
			return nil
		}
		return vouch(ctx, call, p)
	})
	c.Flags().StringVar(&reason, "reason", "", "why the key changes, a sentence for the log")
	return c
}

// passOn prints the line for the next signer, and says where to take it.
func passOn(term *cli.Terminal, p *keychange.Petition, where string) {
	term.Say("you have signed for %s as the admin's key of farm %x. Take this line to %s", keys.Fingerprint(keys.ID(p.NewKey)), p.Cluster[:4], where)
	fmt.Fprintln(term.Out, p.Line())
}

// vouch adds the signatures of this machine's coordinators. If the petition then has all signatures, it sends the key
// change to the farm. Otherwise it prints the line for the next signer.
func vouch(ctx context.Context, call *connect.Call, p *keychange.Petition) error {
	local, err := connectAsCoordinators(ctx, call)
	if err != nil {
		return err
	}
	need, err := p.Vouch(ctx, local)
	if err != nil {
		return err
	}
	switch {
	case len(p.Possession) == 0:
		passOn(call.Term, p, "the machine with the new key: gavel keys vouch NEW.pub LINE --key NEW")
	case len(p.Vouches) < need:
		passOn(call.Term, p, fmt.Sprintf("another coordinator's machine, because %d of %d have signed", len(p.Vouches), need))
	default:
		return sendPetition(ctx, local[0], call.Term, p)
	}
	return nil
}

// sendPetition replaces the admin's key, and prints the next steps.
func sendPetition(ctx context.Context, f *client.Farm, term *cli.Terminal, p *keychange.Petition) error {
	admin := &gavelv1.KeyHistory{Account: p.Account[:], Name: farmdir.KeyAdmin, Role: escrow.Admin.String()}
	report := account.ReadAdmissionReport(ctx, f, admin)
	if _, err := f.Do(ctx, build.TypeRotate, &p.Rotate); err != nil {
		return cli.NotDone("the key was not replaced", err)
	}
	term.Say("%s is now the admin's key. Give it to the admin's commands with --key", keys.Fingerprint(keys.ID(p.NewKey)))
	term.Say("if a copy is left, %s", oldKeyAdvice(admin.Role, p.OldKey))
	report.SayReplaced(term, admin)
	return nil
}
