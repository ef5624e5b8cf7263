package service

import (
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// An account keeps the operator that it had when it was opened. So a dropped colleague went on seeing the seats of that
// operator's workers, and a colleague who was admitted after opening her account saw none.
func TestAnAccountHasTheOperatorThatListsItNow(t *testing.T) {
	f, _, seats := validating(t)
	var worker build.Worker
	f.FSM.Read(func(s *raftfsm.State) {
		w, _ := s.Worker(seats[0])
		worker = *w
	})
	list := func(colleague string) {
		admit := build.Admit{Operator: worker.Operator, Members: []build.Member{{Account: fsmtest.Key(colleague).ID()}, {Account: worker.ID, Machine: worker.Machine}}}
		admit.SortMembers()
		f.Do(fsmtest.Admin, build.TypeAdmit, &admit)
	}
	list("leaver")
	for _, name := range []string{"leaver", "joiner"} {
		f.Do(fsmtest.Key(name), build.TypeOpen, &build.Open{Key: fsmtest.Key(name).PublicPKIX(), Name: name})
	}
	list("joiner")
	accounts, err := f.server.Accounts(As(t.Context(), fsmtest.Admin.ID()), &gavelv1.AccountsRequest{})
	check(t, err)
	for name, operator := range map[string]string{"leaver": "", "joiner": worker.Operator} {
		a := accounts.Accounts[slices.IndexFunc(accounts.Accounts, func(a *gavelv1.Account) bool { return a.Name == name })]
		f.FSM.Read(func(s *raftfsm.State) {
			if sees := seatVisibilityOf(s, fsmtest.Key(name).ID()).watches(worker.ID); a.Operator != operator || sees != (operator != "") {
				t.Errorf("%s has the operator %q, and sees its seats: %v", name, a.Operator, sees)
			}
		})
	}
}

func TestOnlyTheAdminReadsTheLists(t *testing.T) {
	f := newFarm(t)
	for _, key := range []fsmtest.Key{f.requester.Key, f.workers[0].Key, fsmtest.Key("coordinator")} {
		if _, err := f.server.Accounts(As(t.Context(), key.ID()), &gavelv1.AccountsRequest{Admissions: true}); status.Code(err) != codes.PermissionDenied {
			t.Errorf("the error is %v", err)
		}
	}
	answer, err := f.server.Accounts(As(t.Context(), fsmtest.Admin.ID()), &gavelv1.AccountsRequest{Admissions: true})
	check(t, err)
	if len(answer.Admissions.GetOperators()) == 0 {
		t.Errorf("the admin reads %v", answer.Admissions)
	}
}

// Earlier releases of gavel account admit took workers off their operators' lists.
func TestMembersSeeWhoIsNotAdmitted(t *testing.T) {
	f := newFarm(t)
	f.Do(fsmtest.Key("eve"), build.TypeOpen, &build.Open{Key: fsmtest.Key("eve").PublicPKIX(), Name: "eve"})
	var operator string
	f.FSM.Read(func(s *raftfsm.State) { operator = s.OperatorOf(f.workers[0].ID()) })
	f.Do(fsmtest.Admin, build.TypeAdmit, &build.Admit{Operator: operator})
	f.FSM.Read(func(s *raftfsm.State) {
		u := showUnadmitted(s, f.requester.ID())
		if !slices.Contains(slices.Concat(u.Strangers, u.Customers), "eve") || len(u.Workers) == 0 || u.Workers[0].Name != workerName(0) {
			t.Errorf("a member sees %v", u)
		}
		if u := showUnadmitted(s, fsmtest.Key("eve").ID()); u != nil {
			t.Errorf("eve sees %v", u)
		}
	})
}
