package service

import (
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// showInvitations returns the reusable invitations that admit workers now, and with `all` also the recorded ones for one
// machine. Only the admin gets them.
func showInvitations(st *raftfsm.State, caller build.ID, all bool, now time.Time) (shown []*gavelv1.ReusableInvitation) {
	if a, ok := st.Account(caller); !ok || a.Role != escrow.Admin {
		return nil
	}
	nameOf := func(account build.ID) string {
		if a, ok := st.Account(account); ok {
			return a.Name
		}
		return ""
	}
	list := st.ReusableInvitations
	if all {
		list = st.Invitations
	}
	for _, terms := range list(now.UnixMilli()) {
		v := &terms.Invitation
		if terms.AtOnce == build.SingleUse {
			terms.AtOnce = 0
		}
		shown = append(shown, &gavelv1.ReusableInvitation{
			Id: idBytes(v.ID()), AtOnce: terms.AtOnce, WaitMillis: terms.WaitMillis, ForgetMillis: terms.ForgetMillis,
			Sponsor: nameOf(v.Sponsor), Payee: nameOf(terms.Payee), Statement: wire.Encode(v),
		})
	}
	return shown
}
