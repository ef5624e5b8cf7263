package coordinator

import (
	"context"
	"time"

	"gavel/cas"
	"gavel/cas/scope"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// grantees returns the accounts whose grants (rights to read blobs) must not be removed: all open
// accounts, and the accounts that own the inputs of a running challenge.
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

// sweepGrants removes the old grants of accounts that are not in the set `stay`. CI jobs leave such grants
// behind. Grants for blobs that the transparency log needs are never removed, because the coordinator
// reads those blobs with the requester's rights when it derives a build's statements.
func (s *stores) sweepGrants(ctx context.Context, stay map[build.ID]bool, before time.Time, retain time.Duration) error {
	families := make(map[scope.Family]bool, len(stay)) // the users of an account keep their grants too
	for account := range stay {
		families[scope.FamilyOf(account)] = true
	}
	return s.here.accounts.Sweep(ctx, scope.Expiry{
		Remove: before, Hide: before.Add(retain / 2),
		Unneeded: func(account [32]byte, d cas.Digest) bool {
			if families[scope.FamilyOf(account)] {
				return false
			}
			missing, err := s.here.kept.Missing(ctx, []cas.Digest{d})
			return err == nil && len(missing) > 0
		},
	})
}
