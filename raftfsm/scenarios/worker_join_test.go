package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// wallAt sets the leader's clock.
func (f *farm) wallAt(millis int64) {
	f.t.Helper()
	f.must(f.command(nil, build.TypeTick, &build.Tick{WallMillis: millis}))
}

// workerInvitation is the n-th invitation, valid until wall time 1000. The first requester lends 100
// micro-credits.
func (f *farm) workerInvitation(n int, change func(*build.JoinInvitation)) build.JoinInvitation {
	v := build.JoinInvitation{
		Cluster: f.state().Cluster(), Key: key("invitation", n), Role: escrow.Worker, Operator: "op-000", Pool: "pool",
		Stake: 100, Sponsor: build.AccountID(f.requesters[0]), ExpiresWallMillis: 1000,
	}
	if change != nil {
		change(&v)
	}
	v.Signature = f.sign(f.admin, v.SigningBytes())
	return v
}

func (f *farm) workerJoins(n int, v build.JoinInvitation, change func(*build.JoinWorker)) build.Command {
	k, name := key("new worker", n), fmt.Sprint("new-", n)
	m := &build.JoinWorker{Key: k, Name: name, Machine: name, Proof: build.InvitationProof{Invitation: v, Acceptance: f.sign(v.Key, v.AcceptanceBytes(build.AccountID(k)))}}
	if change != nil {
		change(m)
	}
	return f.command(k, build.TypeJoinWorker, m)
}

// refusedFor wants a command refused with a text that has cause in it.
func (f *farm) refusedFor(cause string, m build.Command) {
	f.t.Helper()
	if out := f.send(m)[0]; out.Code == build.Done || !strings.Contains(out.Detail, cause) {
		f.t.Errorf("%v: code %d, %q; want a refusal with %q", m.Type, out.Code, out.Detail, cause)
	}
}

func TestInvitationIsGoodOnce(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 1, replicas: 2, drop: 1000})
	f.wallAt(500)
	for cause, change := range map[string]func(*build.JoinInvitation){
		"is for cluster":       func(v *build.JoinInvitation) { v.Cluster[0]++ },
		"is for a coordinator": func(v *build.JoinInvitation) { v.Role = escrow.Coordinator },
		"has expired":          func(v *build.JoinInvitation) { v.ExpiresWallMillis = 500 },
		"no pool":              func(v *build.JoinInvitation) { v.Pool = "other" },
		"account mint":         func(v *build.JoinInvitation) { v.Stake = 1001 },
		"at least 0":           func(v *build.JoinInvitation) { v.Stake = -1 },
		"no permanent account": func(v *build.JoinInvitation) { v.Sponsor[0]++ },
		"operator needs":       func(v *build.JoinInvitation) { v.Operator = "" },
	} {
		f.refusedFor(cause, f.workerJoins(0, f.workerInvitation(0, change), nil))
	}
	v := f.workerInvitation(0, nil)
	for cause, change := range map[string]func(*build.JoinWorker){
		"admin's current key": func(m *build.JoinWorker) { m.Proof.Invitation.Stake++ },
		"no valid signature":  func(m *build.JoinWorker) { m.Proof.Acceptance = f.sign(v.Key, v.AcceptanceBytes(ID{1})) },
		"is taken":            func(m *build.JoinWorker) { m.Name = "worker-1" },
		"machine needs":       func(m *build.JoinWorker) { m.Machine = "" },
	} {
		f.refusedFor(cause, f.workerJoins(0, v, change))
	}
	id := f.must(f.workerJoins(0, v, nil))
	f.snapshotRestore(1)
	f.must(f.workerJoins(0, v, nil))
	if got := f.balance(id); got != 100 {
		t.Errorf("after joining twice the worker has %d", got)
	}
	lists := func(account ID, machine string) bool {
		return slices.ContainsFunc(f.state().Operators(), func(o *build.Admit) bool {
			m, ok := o.Member(account)
			return o.Operator == "op-000" && ok && m.Machine == machine
		})
	}
	if !lists(id, "new-0") || !lists(build.AccountID(f.workers[0]), "m-000") {
		t.Error("the operator must have both its old and its new worker")
	}
	f.refusedFor("used already", f.workerJoins(1, v, nil))
	f.wallAt(1000)
	if n := f.probe().Internals().InvitationUses; n != 0 {
		t.Errorf("%d invitations are remembered after they expired", n)
	}
	f.snapshotRestore(1)
	f.wallAt(500) // another leader, whose clock is behind
	f.refusedFor("has expired", f.workerJoins(1, v, nil))
	f.same()
}

// Whatever a worker earns, withdraws or deposits, it has nothing to spend before its sponsor is repaid.
func TestLoansAgainstOracle(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 2, drop: 100_000, rules: func(_ *build.Pool, p *build.Params) { p.UnbondMillis = 10 }})
	sponsor := build.AccountID(f.requesters[0])
	for n := range 20 {
		before := f.balance(sponsor)
		id := f.must(f.workerJoins(n, f.workerInvitation(n, nil), nil))
		stake, freed := escrow.Credits(100), escrow.Credits(0)
		for step := range 6 {
			switch amount := escrow.Credits(1 + f.rng.IntN(40)); {
			case step == 5:
				f.must(f.command(f.admin, build.TypeRevoke, &build.Revoke{Account: id, Key: id}))
				stake, freed = stake-max(0, 100-freed), max(100, freed)
			case amount <= stake && f.rng.IntN(2) == 0:
				k := key("new worker", n)
				f.must(f.command(k, build.TypeStake, &build.Stake{Amount: -amount}))
				stake, freed = stake-amount, freed+amount
				spend := f.command(k, build.TypeStake, &build.Stake{Amount: max(0, freed-100) + 1})
				if out := f.send(f.command(nil, build.TypeTick, &build.Tick{ElapsedMillis: 10}), spend); out[1].Code != build.CodeFunds {
					t.Fatalf("the worker could use its sponsor's credits: %v", out)
				}
			default:
				f.must(f.command(f.admin, build.TypeMint, &build.Money{Account: id, Amount: amount}))
				freed += amount
			}
			a, _ := f.state().Ledger().Account(id)
			if _, owed := f.state().Loan(id); owed != max(0, 100-freed) || a.Available != max(0, freed-100) || a.Stake != stake || f.balance(sponsor) != before-owed {
				t.Fatalf("worker %d, step %d: it owes %d and has %+v after %d became free", n, step, owed, a, freed)
			}
			if step == n%6 {
				f.snapshotRestore(1)
			}
			f.same()
		}
	}
}

// The admin could not list an invitation for one machine, because the farm learned of it only when it was used.
func TestRecordedInvitationIsListedWhileItAdmits(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 1, replicas: 2, drop: 1000})
	f.wallAt(500)
	record := func(v build.JoinInvitation) build.Command {
		return f.command(f.admin, build.TypeReusable, &build.Reusable{Invitation: v, AtOnce: build.SingleUse})
	}
	wantListed := func(want int) {
		t.Helper()
		if all, reusable := f.state().Invitations(500), f.state().ReusableInvitations(500); len(all) != want || len(reusable) > 0 {
			t.Fatalf("the farm lists %d invitations and %d reusable ones, want %d and 0", len(all), len(reusable), want)
		}
	}
	used, revoked := f.workerInvitation(0, nil), f.workerInvitation(1, nil)
	expiring := f.workerInvitation(2, func(v *build.JoinInvitation) { v.Role = escrow.Coordinator })
	for _, v := range []build.JoinInvitation{used, revoked, expiring, used} {
		f.must(record(v))
	}
	f.snapshotRestore(1)
	wantListed(3)
	f.must(f.workerJoins(0, used, nil))
	f.refusedFor("works only once", f.workerJoins(1, used, nil))
	wantListed(2)
	f.must(f.command(f.admin, build.TypeReusable, &build.Reusable{Invitation: revoked}))
	f.must(record(revoked))
	f.refusedFor("was revoked", f.workerJoins(1, revoked, nil))
	wantListed(1)
	f.must(f.workerJoins(1, f.workerInvitation(3, nil), nil)) // release 0.8 recorded none
	f.wallAt(1000)
	wantListed(0)
	f.same()
}

func TestRules13RecordNoInvitationForOneMachine(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 1, replicas: 1, under: build.RulesSized})
	f.refusedFor("must admit 1 to 512 workers", f.command(f.admin, build.TypeReusable, &build.Reusable{Invitation: f.workerInvitation(0, nil), AtOnce: build.SingleUse}))
}
