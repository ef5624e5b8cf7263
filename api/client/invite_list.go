package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/api/refusal"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ListedInvitation is an invitation that still admits somebody. It lacks the secret, so nobody can join with it.
// RevokeInvitation takes its field Invitation.
type ListedInvitation struct {
	Invitation *invitation.Invitation
	ID         string // in hex
	Expires    time.Time
	Sponsor    string // the name of the account that lends the stake, or empty
	Reuse      *Reuse // nil for an invitation for one machine
}

// Invitations lists the invitations that still admit somebody, the first to expire first. It needs the admin's key.
// The list lacks the invitations for one machine that were made under rules 13 or older, or by Gavel 0.8 or older.
func (f *Farm) Invitations(ctx context.Context) ([]ListedInvitation, error) {
	if _, err := f.requireAdminAndAttendance(ctx, "lists of invitations"); err != nil {
		return nil, err
	}
	answer, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{AllInvitations: true})
	if err != nil {
		return nil, fmt.Errorf("asking for the invitations: %w", refusal.Plain(err))
	}
	var all []ListedInvitation
	for _, shown := range answer.Invitations {
		var v build.JoinInvitation
		if wire.Decode(shown.Statement, &v) != nil {
			return nil, refusal.Because(errors.New("the coordinator runs an earlier release, which does not describe its invitations: upgrade all coordinators"))
		}
		id := v.ID()
		listed := ListedInvitation{
			Invitation: &invitation.Invitation{JoinInvitation: v}, ID: hex.EncodeToString(id[:]),
			Expires: time.UnixMilli(v.ExpiresWallMillis), Sponsor: shown.Sponsor,
		}
		if shown.AtOnce > 0 {
			listed.Reuse = &Reuse{
				AtOnce: int(shown.AtOnce), Payee: shown.Payee,
				Wait: time.Duration(shown.WaitMillis) * time.Millisecond, ForgetAfter: time.Duration(shown.ForgetMillis) * time.Millisecond,
			}
		}
		all = append(all, listed)
	}
	slices.SortFunc(all, func(a, b ListedInvitation) int { return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.ID, b.ID)) })
	return all, nil
}
