package keys

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/money/payments"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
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
		p := &petition{Rotate: build.Rotate{Reason: reason}}
		if !build.ValidReason(reason) || reason != "" && len(call.Args) > 1 {
			return cli.Usage("--reason is allowed only in the first step, and must be one line of at most %d bytes", build.MaxReasonBytes)
		}
		if p.NewKey, err = payments.ReadPublicKey(call.Args[0]); err != nil {
			return err
		}
		if len(call.Args) == 1 {
			return p.vouch(ctx, call)
		}
		if err := p.parse(call.Args[1]); err != nil {
			return cli.Refused(err)
		}
		if own, err := logins.LoadKey(ctx, call.Key); call.Key != "" && err == nil && own.ID == build.AccountID(p.NewKey) {
			if p.Possession, err = own.Sign(p.signed()); err != nil {
				return err
			}
			p.pass(call.Term, "a coordinator's machine: gavel keys vouch NEW.pub LINE --farm DIR")
			return nil
		}
		return p.vouch(ctx, call)
	})
	c.Flags().StringVar(&reason, "reason", "", "why the key changes, a sentence for the log")
	return c
}

// petition is a request to replace the admin's key, with the signatures collected so far.
type petition struct {
	cluster build.ID // zero before the first step
	build.Rotate
}

const petitionPrefix = "gavelvouch1_"

// Code encodes or decodes the petition in the canonical wire format.
func (p *petition) Code(c *wire.Coder) { c.Bytes32(&p.cluster); p.Rotate.Code(c) }

func (p *petition) signed() []byte {
	return build.RotationBytes(p.cluster, p.Account, p.OldKey, build.AccountID(p.NewKey))
}

// parse decodes into p a line that gavel keys vouch printed. The line must be for the new key that p already names.
func (p *petition) parse(line string) error {
	want := p.NewKey
	text, ok := strings.CutPrefix(strings.Join(strings.Fields(line), ""), petitionPrefix)
	raw, err := base64.RawURLEncoding.DecodeString(text)
	switch {
	case !ok || err != nil || wire.Decode(raw, p) != nil || p.cluster == build.ID{}:
		return errors.New("the pasted line is incomplete or damaged: copy the whole line that gavel keys vouch printed")
	case !bytes.Equal(p.NewKey, want):
		return fmt.Errorf("the pasted line is for the key %s, but NEW.pub contains the key %s: nothing was signed", keys.Fingerprint(keys.ID(p.NewKey)), keys.Fingerprint(keys.ID(want)))
	}
	return nil
}

func (p *petition) pass(term *cli.Terminal, where string) {
	term.Say("you have signed for %s as the admin's key of farm %x. Take this line to %s", keys.Fingerprint(keys.ID(p.NewKey)), p.cluster[:4], where)
	fmt.Fprintln(term.Out, petitionPrefix+base64.RawURLEncoding.EncodeToString(wire.Encode(p)))
}

// vouch adds the signatures of this machine's coordinators. If the petition then has all signatures, it sends the key
// change to the farm. Otherwise it prints the line for the next signer.
func (p *petition) vouch(ctx context.Context, call *connect.Call) error {
	local, err := connectAsCoordinators(ctx, call)
	if err != nil {
		return err
	}
	f := local[0]
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if err := p.bindToFarm(ctx, f, info); err != nil {
		return err
	}
	members := coordinatorKeys(info)
	for _, each := range local {
		if err := p.sign(each.Signer(), members); err != nil {
			return err
		}
	}
	switch need := beacon.Threshold(len(members)); {
	case len(p.Possession) == 0:
		p.pass(call.Term, "the machine with the new key: gavel keys vouch NEW.pub LINE --key NEW")
	case len(p.Vouches) < need:
		p.pass(call.Term, fmt.Sprintf("another coordinator's machine, because %d of %d have signed", len(p.Vouches), need))
	default:
		return p.send(ctx, f, call.Term)
	}
	return nil
}

// sign adds a coordinator's signature, and removes the signatures that none of the members has made.
func (p *petition) sign(key api.Signer, members map[build.ID][]byte) error {
	signature, err := key.Sign(p.signed())
	if err != nil {
		return err
	}
	self := build.AccountID(key.PublicPKIX())
	p.Vouches = slices.DeleteFunc(p.Vouches, func(v build.Vouch) bool {
		return v.Coordinator == self || wire.VerifySignature(members[v.Coordinator], p.signed(), v.Signature) != nil
	})
	p.Vouches = append(p.Vouches, build.Vouch{Coordinator: self, Signature: signature})
	slices.SortFunc(p.Vouches, func(a, b build.Vouch) int { return wire.Compare32(a.Coordinator, b.Coordinator) })
	return nil
}

// send replaces the admin's key, and prints the next steps.
func (p *petition) send(ctx context.Context, f *client.Farm, term *cli.Terminal) error {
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

// bindToFarm ties a request to replace the admin's key (a petition) to the connected farm.
//
// In a new petition, it fills in the cluster's id, the admin's account and the admin's current key. A petition that
// another signer has passed on, as a pasted line of text, must already have these values. So a forged line cannot make
// a coordinator sign for another account.
func (p *petition) bindToFarm(ctx context.Context, f *client.Farm, info *gavelv1.InfoResponse) error {
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return err
	}
	admin := build.AccountID(g.AdminKey)
	changed, err := f.Farm().Keys(ctx, &gavelv1.KeysRequest{})
	if err != nil {
		return fmt.Errorf("looking up the admin's key: %w", refusal.Plain(err))
	}
	old := admin
	for _, k := range changed.Keys {
		if bytes.Equal(k.Account, admin[:]) {
			old = build.AccountID(k.Key)
		}
	}
	if p.cluster == (build.ID{}) {
		p.cluster, p.Account, p.OldKey = f.Cluster(), admin, old
	}
	if p.cluster != f.Cluster() || p.Account != admin || p.OldKey != old {
		return cli.Refused(errors.New("the pasted line is for another farm or account, or the admin's key has changed since the line was printed: nothing was signed. Begin again without a line"))
	}
	return nil
}
