package coordinator

import (
	"context"

	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/coordinator/storage"
	"gavel/internal/node/diskbudget"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

// holders returns the names of the accounts to which blobs are charged.
func (n *node) holders() map[diskbudget.Holder]string {
	names := map[diskbudget.Holder]string{}
	n.fsm.Read(func(st *raftfsm.State) {
		for _, a := range st.Accounts() {
			if _, job := st.Job(a.ID); !job && a.Role != escrow.Worker {
				names[visibility.FamilyOf(a.ID)] = a.Name
				names[storage.ChargeReports(visibility.FamilyOf(a.ID))] = a.Name + " (reports)"
			}
		}
	})
	return names
}

// holdings calls visit for each blob with the account to which the blob is charged. It is used as
// diskbudget.Evictor.Holdings.
func (n *node) holdings(ctx context.Context, visit func(diskbudget.Holder, cas.Digest)) error {
	names := n.holders()
	count := storage.ChargeCount(visit)
	return n.stores.here.accounts.Each(ctx, func(id [32]byte, d cas.Digest) error {
		if names[visibility.FamilyOf(id)] != "" {
			count(id, d)
		}
		return nil
	})
}
