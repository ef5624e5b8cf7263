package coordinator

import (
	"context"

	"gavel/cas"
	"gavel/cas/scope"
	"gavel/coordinator/internal/charge"
	"gavel/internal/node/budget"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

// holders returns the names of the accounts to which blobs are charged.
func (n *node) holders() map[budget.Holder]string {
	names := map[budget.Holder]string{}
	n.fsm.Read(func(st *raftfsm.State) {
		for _, a := range st.Accounts() {
			if _, job := st.Job(a.ID); !job && a.Role != escrow.Worker {
				names[scope.FamilyOf(a.ID)] = a.Name
				names[charge.Reports(scope.FamilyOf(a.ID))] = a.Name + " (reports)"
			}
		}
	})
	return names
}

// holdings calls visit for each blob with the account to which the blob is charged. It is used as
// budget.Evictor.Holdings.
func (n *node) holdings(ctx context.Context, visit func(budget.Holder, cas.Digest)) error {
	names := n.holders()
	count := charge.Count(visit)
	return n.stores.here.accounts.Each(ctx, func(id [32]byte, d cas.Digest) error {
		if names[scope.FamilyOf(id)] != "" {
			count(id, d)
		}
		return nil
	})
}
