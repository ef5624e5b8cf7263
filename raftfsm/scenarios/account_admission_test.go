package scenarios

import (
	"fmt"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

func (f *farm) wantAdmission(account ID, want Admission) {
	f.t.Helper()
	if got := f.state().Admission(account); got != want {
		f.t.Errorf("%s is a %v, want a %v", f.state().Name(account), got, want)
	}
}

// openAccount opens the account of a key that no operator lists.
func (f *farm) openAccount(name string) ID {
	k := key(name, 0)
	return f.must(f.command(k, build.TypeOpen, &build.Open{Key: k, Name: name}))
}

func (f *farm) closePool(name string) {
	f.must(f.command(f.admin, build.TypeSetPool, &build.SetPool{Name: name, Close: true}))
}

func TestWhoIsAMemberOfAPrivateFarm(t *testing.T) {
	f := privateFarm(t, build.NewestRules)
	f.wallAt(500)
	for _, founder := range [][]byte{f.admin, f.genesis.Coordinators[0].Key, f.workers[0], f.requesters[0]} {
		f.wantAdmission(build.AccountID(founder), AdmissionMember)
	}

	ann := build.AccountID(key("ann", 0))
	f.wantAdmission(ann, AdmissionStranger)
	f.admitTo("op-000", ann)
	f.wantAdmission(ann, AdmissionMember) // before she has an account
	f.openAccount("ann")
	f.must(f.command(f.admin, build.TypeMint, &build.Money{Account: ann, Amount: 100 * credit}))
	rule := build.CIRule{Name: "app", System: build.GitLab, Payer: ann, LifeMillis: jobLife}
	job := f.must(f.startJob(f.jobOf(f.must(f.command(f.admin, build.TypeCIRule, &build.ChangeCIRule{Rule: rule})), 0), 2))
	f.wantAdmission(job, AdmissionMember)
	f.admitTo("op-000")
	f.wantAdmission(ann, AdmissionStranger) // her credits buy nothing here
	f.wantAdmission(job, AdmissionStranger)
	if s := f.state(); !s.ShutsOut(ann) || s.ServesCustomers() {
		t.Error("a private farm must shut a dropped user out")
	}

	f.must(f.workerJoins(0, f.workerInvitation(0, func(v *build.JoinInvitation) { v.Operator, v.Stake = "acme", 0 }), nil))
	k := key("new worker", 0)
	f.must(f.command(k, build.TypeRegister, &build.Register{Key: k, Name: "new-0", Pool: "pool", Operator: "acme", Machine: "new-0", Platforms: []string{"host"}, Slots: 1}))
	f.must(f.command(f.admin, build.TypeAdmit, &build.Admit{Operator: "acme"})) // the list forgets a worker that still builds
	f.wantAdmission(build.AccountID(k), AdmissionMember)
}

func TestTreasurerAndDepositorsStayOnAPrivateFarm(t *testing.T) {
	f := privateFarm(t, build.NewestRules)
	f.must(f.appoint(treasurerKey, "treasurer"))
	f.wantAdmission(build.AccountID(treasurerKey), AdmissionMember)
	depositor := f.openAccount("depositor")
	f.wantAdmission(depositor, AdmissionStranger)
	f.must(f.deposit("first", key("depositor", 0), credit))
	f.wantAdmission(depositor, AdmissionCustomer) // it must be able to ask for its money
}

func TestPoolWithPricesMakesCustomersWhileItIsOpen(t *testing.T) {
	f := privateFarm(t, build.NewestRules)
	rich, poor, unopened := f.openAccount("rich"), f.openAccount("poor"), build.AccountID(key("unopened", 0))
	f.must(f.command(f.admin, build.TypeMint, &build.Money{Account: rich, Amount: credit}))
	f.must(f.command(f.admin, build.TypeAdmit, &build.Admit{Operator: "partner", Outside: true, Members: []build.Member{{Account: poor}}}))
	f.wantAdmission(poor, AdmissionStranger)

	f.must(f.makePool("spare", build.LaneSpot, "pool"))
	f.wantAdmission(rich, AdmissionCustomer)
	f.wantAdmission(poor, AdmissionCustomer)
	f.wantAdmission(unopened, AdmissionStranger)
	if f.state().ShutsOut(unopened) {
		t.Error("a farm that sells must let anybody open an account")
	}

	f.closePool("spare")
	f.wantAdmission(rich, AdmissionCustomer)
	f.wantAdmission(poor, AdmissionStranger)
	if !f.state().ShutsOut(unopened) {
		t.Error("a closed pool keeps the farm open")
	}
}

func TestDroppedMemberSharesNothingWithItsTeam(t *testing.T) {
	f := privateFarm(t, build.NewestRules)
	stays, leaves := f.openAccount("stays"), f.openAccount("leaves")
	f.admitTo("op-000", stays, leaves)
	f.must(f.setTeam("web", build.TeamMembers{Accounts: []ID{stays, leaves}}))
	mate := func(id ID) Teammate { return f.state().Teammate(id, "") }
	if !mate(leaves).Reads(mate(stays)) || !mate(leaves).SharesUploads(mate(stays)) || !mate(leaves).Logs {
		t.Fatalf("two members of a team share nothing: %+v", mate(leaves))
	}

	f.admitTo("op-000", stays)
	if m := mate(leaves); m.Team != "" || m.Logs || f.state().ListedTeam(leaves) != "web" {
		t.Errorf("a stranger is %+v, and is listed in %q", m, f.state().ListedTeam(leaves))
	}

	f.must(f.makePool("spare", build.LaneSpot, "pool"))
	if m := mate(leaves); m.Team != "web" || m.Logs || m.Reads(mate(stays)) || mate(stays).SharesUploads(m) {
		t.Errorf("a customer must keep its team, and get none of the members' work: %+v", m)
	}
	f.admitTo("op-000")
	if !mate(leaves).SharesUploads(mate(stays)) {
		t.Error("two customers of one team do not share their uploads")
	}
}

func TestWaitingAccountsAreThoseOfStrangers(t *testing.T) {
	f := privateFarm(t, build.NewestRules)
	var ids []ID
	for i := range 5 {
		ids = append(ids, f.openAccount(fmt.Sprint("user", i)))
	}
	f.admitTo("op-000", ids[0])
	f.must(f.command(f.admin, build.TypeRevoke, &build.Revoke{Account: ids[1], Key: ids[1]}))
	if all, some := f.state().WaitingAccounts(64), f.state().WaitingAccounts(2); all != 3 || some != 2 {
		t.Errorf("%d accounts wait, and %d with a limit of 2; want 3 and 2", all, some)
	}
}
