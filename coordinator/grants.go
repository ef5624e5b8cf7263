package coordinator

import (
	"context"
	"time"

	"gavel/cas"
	"gavel/cas/scope"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// grantees are the accounts whose grants stay: those that are open, and those whose inputs a challenge
// builds again.
func grantees(fsm *raftfsm.FSM) map[build.ID]bool {
	stay := map[build.ID]bool{}
	fsm.Read(func(st *raftfsm.State) {
		for _, a := range st.Accounts() {
			stay[a.ID] = true
		}
		for _, b := range st.Live() {
			stay[b.Inputs()] = true
		}
	})
	return stay
}

// sweepGrants removes the old grants of all other accounts, which CI jobs have left. Grants of kept
// blobs stay, because statements are derived with the requester's rights.
func (s *stores) sweepGrants(ctx context.Context, stay map[build.ID]bool, before time.Time) error {
	families := make(map[scope.Family]bool, len(stay)) // an account's users stay with it
	for account := range stay {
		families[scope.FamilyOf(account)] = true
	}
	return s.here.accounts.Sweep(ctx, scope.Expiry{
		Remove: before, Hide: before.Add(s.retain / 2),
		Unneeded: func(account [32]byte, d cas.Digest) bool {
			if families[scope.FamilyOf(account)] {
				return false
			}
			missing, err := s.here.kept.Missing(ctx, []cas.Digest{d})
			return err == nil && len(missing) > 0
		},
	})
}
