package coordinator

import (
	"context"
	"time"

	"gavel/cas"
	"gavel/cas/remote"
	"gavel/cas/visibility"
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

// lostBlobs returns a function that reports whether a blob that was stored before the given time has left the store.
// The function always returns false if the store is a remote CAS service, where that cannot be known.
func (n *node) lostBlobs(before time.Time) func(cas.Digest) bool {
	s, service := n.stores, remote.Is(n.config.Store)
	return func(d cas.Digest) bool {
		return (!service || s.bucket != nil && s.bucket.Lacked(d, before)) && !s.here.have(d)
	}
}

// sweepGrants removes old grants (rights to read a blob) that are no longer needed. A grant is not needed if its blob
// is lost, or if its account is missing from the set `stay`, as the account of an ended CI job is.
//
// A grant is never removed if the transparency log needs its blob. The coordinator reads such blobs with the
// requester's rights when it derives a build's signed statements.
func (s *stores) sweepGrants(ctx context.Context, stay map[build.ID]bool, lost func(cas.Digest) bool, before time.Time, retain time.Duration) error {
	families := make(map[visibility.Family]bool, len(stay)) // the users of an account keep their grants too
	for account := range stay {
		families[visibility.FamilyOf(account)] = true
	}
	return s.here.accounts.Sweep(ctx, visibility.Expiry{
		Remove: before, Hide: before.Add(retain / 2),
		Unneeded: func(account [32]byte, d cas.Digest) bool {
			if families[visibility.FamilyOf(account)] && !lost(d) {
				return false
			}
			missing, err := s.here.kept.Missing(ctx, []cas.Digest{d})
			return err == nil && len(missing) > 0
		},
	})
}
