package scenarios

import (
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func (f *farm) stakeCommand(w int, amount escrow.Credits) build.Command {
	return f.command(f.workers[w], build.TypeStake, &build.Stake{Amount: amount})
}

// wantStake checks a worker's free stake, the stake that it is withdrawing, and its available credits.
func (f *farm) wantStake(w int, stake, leaving, available escrow.Credits) {
	f.t.Helper()
	f.snapshotRestore(1)
	f.same()
	a := f.account(f.workers[w])
	unbonding, _ := f.state().Unbonding(build.AccountID(f.workers[w]))
	if a.Stake != stake || a.Held != leaving || unbonding != leaving || a.Available != available {
		f.t.Fatalf("the stake is %v, %v are held, %v leaving and %v available; want %v, %v and %v", a.Stake, a.Held, unbonding, a.Available, stake, leaving, available)
	}
}

func TestStakeTakesBackTheNewestWithdrawalsFirst(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 2, replicas: 2, drop: 110, stake: 100})
	for _, amount := range []escrow.Credits{10, 20, 30} {
		f.must(f.stakeCommand(0, -amount))
		f.must(f.stakeCommand(1, -amount))
		f.tick(1_000)
	}
	f.refused(build.CodeFunds, f.stakeCommand(0, 71))
	f.wantStake(0, 40, 60, 10)
	back := f.stakeCommand(0, 35)
	f.must(back)
	f.must(back) // the same request: once
	f.wantStake(0, 75, 25, 10)
	f.wantStake(1, 40, 60, 10)

	f.tick(f.genesis.Params.UnbondMillis - 3_000)
	f.wantStake(0, 75, 15, 20)
	f.must(f.stakeCommand(1, 70)) // 10 are paid out already
	f.wantStake(1, 110, 0, 0)
	f.tick(1_000) // the rest of the second withdrawal has kept its time
	f.wantStake(0, 75, 0, 35)
}

func TestOlderRulesTakeNoWithdrawalBack(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 1, replicas: 2, drop: 110, stake: 100, under: build.RulesPaid})
	f.must(f.stakeCommand(0, -50))
	f.refused(build.CodeFunds, f.stakeCommand(0, 11))
	f.must(f.stakeCommand(0, 10))
	f.wantStake(0, 60, 50, 0)
	f.must(f.rulesCommand(build.RulesTimed, 3))
	f.must(f.stakeCommand(0, 50))
	f.wantStake(0, 110, 0, 0)
}

func TestSellerWhoTakesBackHerUnstakeServesAtOnce(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 6, replicas: 2, drop: 100 * credit, stake: 100 * credit})
	f.must(f.stakeCommand(0, -100*credit))
	f.refusedFor("lacks 1 seller", f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.sized(980)}))
	f.must(f.stakeCommand(0, 100*credit))
	wantPay(t, f.runTimed(f.awardedAt(f.sized(980), 5_000, 10_000), 980, takes(980)), 14_000, 20_000)
}

// Stake that is taken back never becomes available, so it repays nothing, and the loan stays as it was.
func TestTakingBackKeepsASponsorsLoan(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 2, drop: 1_000})
	w := f.comes(1, f.reusable(1, 1, 100))
	f.must(f.stakeCommand(w, -60))
	f.must(f.stakeCommand(w, 40))
	f.wantStake(w, 80, 20, 0)
	f.tick(f.genesis.Params.UnbondMillis)
	if _, owed := f.state().Loan(build.AccountID(f.workers[w])); owed != 80 {
		t.Errorf("the worker owes its sponsor %d, want 80", owed)
	}
}

func TestTakingBackRestoresNoLease(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneLease, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit})
	w := f.buyLease(0, 1, 5*credit)
	if f.worker(w).LeasedTo == (build.ID{}) {
		t.Fatal("the worker is not leased")
	}
	f.must(f.stakeCommand(w, -credit))
	f.must(f.stakeCommand(w, credit))
	if f.worker(w).LeasedTo != (build.ID{}) {
		t.Error("the worker has dodged its holder for a moment, and is paid for the period")
	}
}
