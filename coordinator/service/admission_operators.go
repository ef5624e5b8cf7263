package service

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxListedAccounts limits each list of gavelv1.Unadmitted, so that the answer fits into one message however many
// customers open accounts.
const maxListedAccounts = 8192

// currentOperator returns the operator whose list of accounts includes a. Coordinators are on no such list, so for a
// coordinator it returns the operator that it named when it joined.
func currentOperator(st *raftfsm.State, a *raftfsm.Account) string {
	if a.Role == escrow.Coordinator {
		return a.Operator
	}
	return st.OperatorOf(a.ID)
}

// catchUpForAdmin refuses every caller except the admin, and then waits until this coordinator has applied all
// committed entries. The admin reads these lists in order to edit them, so a stale list could bring back a key that was
// removed.
func (s *Server) catchUpForAdmin(ctx context.Context, caller build.ID) error {
	var isAdmin bool
	s.FSM.Read(func(st *raftfsm.State) {
		a, ok := st.Account(caller)
		isAdmin = ok && a.Role == escrow.Admin
	})
	if !isAdmin {
		return status.Error(codes.PermissionDenied, "only the admin may read and change the operators' keys: give the admin's key with --key")
	}
	return s.CatchUp(ctx)
}

func showAdmissions(st *raftfsm.State) *gavelv1.Admissions {
	out := &gavelv1.Admissions{ServesCustomers: st.ServesCustomers(), UnlistedWorkers: unlistedWorkers(st)}
	for _, operator := range st.Operators() {
		out.Operators = append(out.Operators, wire.Encode(operator))
	}
	if hold := st.KeyHold(); hold != nil {
		out.Operators = append(out.Operators, wire.Encode(hold))
	}
	return out
}

// unlistedWorkers returns the registered workers that their operators do not list, sorted by name. It leaves out
// the workers that were removed or revoked, since those are meant to be out.
func unlistedWorkers(st *raftfsm.State) (out []*gavelv1.UnlistedWorker) {
	for _, w := range st.Workers() {
		if st.OperatorOf(w.ID) != w.Operator && !st.Presence(w.ID).Expired && !st.KeyRevoked(w.ID) {
			out = append(out, &gavelv1.UnlistedWorker{Name: w.Name, Operator: w.Operator})
		}
	}
	slices.SortFunc(out, func(a, b *gavelv1.UnlistedWorker) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// showUnadmitted lists the accounts and workers that are not admitted, in case the admin has overlooked them. It
// returns nil unless the caller is a member.
func showUnadmitted(st *raftfsm.State, caller build.ID) *gavelv1.Unadmitted {
	if st.Admission(caller) != raftfsm.AdmissionMember {
		return nil
	}
	out := &gavelv1.Unadmitted{Workers: unlistedWorkers(st)}
	if !slices.ContainsFunc(st.Pools(), func(p *build.Pool) bool { return p.Lane == build.LaneHouse }) {
		return out
	}
	names := map[raftfsm.Admission][]string{}
	for _, a := range st.Accounts() {
		if _, isJob := st.Job(a.ID); a.Role == escrow.Requester && !isJob && !st.KeyRevoked(a.ID) {
			admission := st.Admission(a.ID)
			names[admission] = append(names[admission], a.Name)
		}
	}
	out.Strangers, out.StrangerCount = firstNames(names[raftfsm.AdmissionStranger])
	out.Customers, out.CustomerCount = firstNames(names[raftfsm.AdmissionCustomer])
	return out
}

// firstNames sorts names, and returns the first maxListedAccounts of them and their total number.
func firstNames(names []string) ([]string, uint32) {
	slices.Sort(names)
	return names[:min(len(names), maxListedAccounts)], uint32(len(names))
}
