package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"gavel/api/client"
	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
)

// InvitationReport is one element of the JSON output of gavel cluster invite --list.
type InvitationReport struct {
	ID       string    `json:"id"`
	Role     string    `json:"role"` // worker or coordinator
	Operator string    `json:"operator"`
	Pool     string    `json:"pool"`
	Reusable bool      `json:"reusable"`
	AtOnce   int       `json:"at_once"` // 1 unless it is reusable
	Expires  time.Time `json:"expires"`
}

// refuseCreatingFlags refuses the flags of a new invitation beside the flag `mode`.
func refuseCreatingFlags(call *connect.Call, mode string) error {
	for _, name := range []string{"expires", "worker", "operator", "pool", "stake", "sponsor", "reusable", "at-once", "wait", "forget-after", "payee", "kubernetes"} {
		if call.Command.Flags().Changed(name) {
			return cli.Usage("--%s does not create an invitation: leave --%s out", mode, name)
		}
	}
	return nil
}

func listInvitations(ctx context.Context, call *connect.Call) error {
	if err := refuseCreatingFlags(call, "list"); err != nil {
		return err
	}
	f, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	listed, err := f.Invitations(ctx)
	if err != nil {
		return err
	}
	if info, err := f.Info(ctx); err == nil && !build.Rules(info.Rules).Has(build.RuleInvitationsListed) {
		call.Term.Say("warning: rules %d record only reusable invitations, so the list lacks those for one machine. "+
			"The farm records new ones after gavel cluster rules newest", info.Rules)
	}
	reports := []InvitationReport{}
	for _, l := range listed {
		v := l.Invitation
		r := InvitationReport{ID: l.ID, Role: v.Role.String(), Operator: v.Operator, Pool: v.Pool, AtOnce: 1, Expires: l.Expires.UTC().Truncate(time.Second)}
		if l.Reuse != nil {
			r.Reusable = true
			r.AtOnce = l.Reuse.AtOnce
		}
		reports = append(reports, r)
	}
	if call.JSON {
		return call.Term.JSON(reports)
	}
	return printInvitations(call.Term, reports)
}

func printInvitations(term *cli.Terminal, reports []InvitationReport) error {
	if len(reports) == 0 {
		term.Say("the farm lists no invitation that admits somebody")
		return nil
	}
	t := ui.NewTable("id", "role", "operator", "pool", "admits", "expires")
	for _, r := range reports {
		admits := "once"
		if r.Reusable {
			admits = fmt.Sprintf("%d at once", r.AtOnce)
		}
		t.Row(shortid.OfHex(r.ID), r.Role, cmp.Or(r.Operator, "-"), cmp.Or(r.Pool, "-"), admits, r.Expires.Format(time.RFC3339))
	}
	return t.Print(term)
}

func revokeInvitation(ctx context.Context, call *connect.Call, text string) error {
	if err := refuseCreatingFlags(call, "revoke"); err != nil {
		return err
	}
	v, err := parseRevoked(text)
	if err != nil {
		return cli.Refused(err)
	}
	f, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	if v == nil {
		if v, err = invitationWithID(ctx, f, text); err != nil {
			return err
		}
	}
	if err := f.RevokeInvitation(ctx, v); err != nil {
		return cli.NotDone("the invitation is not revoked", err)
	}
	call.Term.Say("%s admits nobody any more. Machines that have joined stay: gavel worker remove takes one out", describeInvitation(v))
	return nil
}

func describeInvitation(v *invitation.Invitation) string {
	text := fmt.Sprintf("the invitation %s for a %v", shortid.Of(v.ID()), v.Role)
	if v.Operator != "" {
		text += " of " + v.Operator
	}
	return text
}

// parseRevoked reads the value of --revoke: an invitation for any role, or its record. It returns nil for an id.
func parseRevoked(text string) (*invitation.Invitation, error) {
	switch {
	case shortid.Valid(text):
		return nil, nil
	case len(text) < shortid.MinDigits:
		return nil, fmt.Errorf("--revoke wants an invitation, or at least %d digits of its id: gavel cluster invite --list shows the ids", shortid.MinDigits)
	case invitation.IsRecord(text):
		public, err := invitation.ParseRecord(text)
		return &invitation.Invitation{JoinInvitation: public}, err
	case len(text) <= 2*len(build.ID{}) && invitation.Hide(text) == text: // no invitation is so short
		return nil, fmt.Errorf("%q is no id of an invitation, because an id has only the digits 0-9 and a-f: gavel cluster invite --list shows the ids", text)
	}
	return invitation.ParseAnyRole(invitation.StripCommand(text))
}

// invitationWithID returns the listed invitation whose id begins with the digits.
func invitationWithID(ctx context.Context, f *client.Farm, digits string) (found *invitation.Invitation, _ error) {
	listed, err := f.Invitations(ctx)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, l := range listed {
		if strings.HasPrefix(l.ID, strings.ToLower(digits)) {
			found = l.Invitation
			ids = append(ids, l.ID)
		}
	}
	switch {
	case len(ids) == 0:
		return nil, cli.Refused(fmt.Errorf("nothing was revoked, because gavel cluster invite --list has no invitation %s. It may be used, revoked or expired. "+
			"To revoke one that the farm has not recorded, give its whole line", digits))
	case len(ids) > 1:
		return nil, cli.Refused(shortid.Ambiguous("invitations", digits, ids))
	}
	return found, nil
}
