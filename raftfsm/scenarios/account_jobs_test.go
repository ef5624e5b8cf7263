package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

const jobBudget, jobLife = 30 * escrow.One, 600_000

// addCIRule adds a rule whose jobs the first requester pays.
func (f *farm) addCIRule() build.Command {
	return f.command(f.admin, build.TypeCIRule, &build.ChangeCIRule{Rule: build.CIRule{Name: "app", System: build.GitLab, Payer: build.AccountID(f.requesters[0]), Budget: jobBudget, LifeMillis: jobLife}})
}

func (f *farm) jobOf(rule ID, n int) build.StartJob {
	return build.StartJob{Rule: rule, TokenUse: build.TokenUse{Key: key("job", n), Token: ID{byte(n)}, ExpiresWallMillis: f.probe().Internals().WallMillis + build.MaxTokenMillis}}
}

func (f *farm) startJob(m build.StartJob, coordinators int) build.Command {
	for _, c := range f.genesis.Coordinators[:coordinators] {
		m.Vouches = append(m.Vouches, build.Vouch{Coordinator: c.ID, Signature: f.sign(c.Key, m.VouchBytes(f.state().Cluster()))})
	}
	return f.command(f.genesis.Coordinators[0].Key, build.TypeStartJob, &m)
}

func TestJobsAreRefused(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 2, drop: jobBudget})
	add := f.addCIRule()
	rule, remove := f.must(add), &build.ChangeCIRule{Remove: true, Rule: build.CIRule{Name: "app"}}
	job, thief, late := f.jobOf(rule, 0), f.jobOf(rule, 1), f.jobOf(rule, 2)
	thief.Token = job.Token
	late.ExpiresWallMillis *= 2
	f.must(f.command(job.Key, build.TypeReserveToken, &job.TokenUse))
	f.snapshotRestore(1)
	f.refusedFor("used already", f.command(thief.Key, build.TypeReserveToken, &thief.TokenUse))
	f.refusedFor("future", f.command(late.Key, build.TypeReserveToken, &late.TokenUse))
	if !f.state().TokenReserved(&job.TokenUse) || f.state().TokenReserved(&thief.TokenUse) {
		t.Error("the token must be reserved for the first key alone")
	}
	f.refused(build.CodeQuorum, f.startJob(job, 1))
	f.must(f.startJob(job, 2))
	f.must(f.startJob(job, 3)) // sent again: the payer could not pay twice
	f.refusedFor("used already", f.startJob(thief, 2))
	f.refused(build.CodeFunds, f.startJob(f.jobOf(rule, 3), 2))
	for _, kind := range []build.Type{build.TypeStake, build.TypeRotate, build.TypeRevoke, build.TypeTickets, build.TypeLeaseBid, build.TypeChallenge} {
		f.refusedFor("only submit and cancel", f.command(job.Key, kind, &build.Stake{Amount: 1}))
	}
	f.refused(build.CodeNotAllowed, f.command(f.requesters[0], build.TypeCIRule, remove))
	f.must(f.command(f.admin, build.TypeCIRule, remove))
	f.send(add) // somebody has recorded it
	f.refusedFor("removed the rule", f.startJob(f.jobOf(rule, 3), 2))
	f.refusedFor("has ended", f.command(job.Key, build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneSpot)}))
	f.wallAt(jobGraceMillis)
	f.must(f.addCIRule())
	f.refusedFor("used already", f.startJob(job, 2)) // its account is closed by now
	f.same()
}

func TestBuildOutlastsItsJob(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 7, replicas: 2, drop: 1000 * escrow.One, stake: 500 * escrow.One})
	payer := build.AccountID(f.requesters[0])
	f.must(f.command(f.admin, build.TypeAdmit, &build.Admit{Operator: "buyer", Members: []build.Member{{Account: payer}}}))
	job := f.jobOf(f.must(f.addCIRule()), 0)
	job.Isolated, job.Run = true, ID{7}
	account := f.must(f.startJob(job, 2))
	id := f.must(f.command(job.Key, build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneSpot)}))
	f.refused(build.CodeFunds, f.command(job.Key, build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneSpot)}))
	f.auctioned(id, 3e5, 4e5, 5e5, 6e5, 7e5, 8e5, 9e5)
	if b := f.build(id); !f.state().Assignments(b.Attempts[0].Worker).Leases[0].Isolated || b.Operator != "buyer" {
		t.Errorf("the builder must learn that the build is isolated, and its operator %q must be the payer's", b.Operator)
	}
	f.wallAt(jobLife)
	f.wallAt(10 * jobLife)
	f.snapshotRestore(1)
	f.run(id, func(int, *build.Attempt) (string, build.Status) { return "same", build.StatusExited })
	f.deliver(id)
	const cost = 2_700_000 // 0.4 + 2/6 · (1 − 0.4) for the builder, two validators and the auctioneer
	if !f.build(id).Verified() || f.balance(account) != 0 || f.balance(payer) != 1000*escrow.One-cost {
		t.Errorf("the build is %v; the job has %v and the payer %v", f.build(id).State, f.balance(account), f.balance(payer))
	}
	f.wallAt(20 * jobLife)
	if _, open := f.state().Account(account); open {
		t.Error("the job's account stays")
	}
	f.snapshotRestore(1)
	if b := f.build(id); b.Job != job.Run || !b.Isolated {
		t.Errorf("the build names the run %x", b.Job)
	}
	f.same()
}

func TestDemandsAndRunsNeedTheirRule(t *testing.T) {
	for rules, want := range map[build.Rules]build.Code{build.RulesGuarded: build.CodeMalformed, build.RulesAssured: build.Done} {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 2, drop: jobBudget, under: rules})
		job := f.jobOf(f.must(f.addCIRule()), 0)
		job.Run = ID{7}
		strict := build.CIRule{Name: "strict", Payer: build.AccountID(f.requesters[0]), LifeMillis: jobLife, PullRequests: true, Demands: build.CIDemands{Workflow: "ci.yml"}}
		for _, m := range []build.Command{f.startJob(job, 2), f.command(f.admin, build.TypeCIRule, &build.ChangeCIRule{Rule: strict})} {
			if want == build.Done {
				f.must(m)
			} else {
				f.refused(want, m)
			}
		}
		f.snapshotRestore(1)
		if all := f.state().CIRules(); want == build.Done && all[1].ID() != strict.ID() {
			t.Errorf("the rule is stored as %+v", all[1])
		}
		f.same()
	}
}

// The payer lacks exactly the budgets of the jobs that have not ended, and nothing stays of a job.
func TestJobsAgainstOracle(t *testing.T) {
	const drop = 100 * jobBudget
	f := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 2, drop: drop})
	rule, wall, ends := f.must(f.addCIRule()), int64(0), map[int]int64{}
	accounts := len(f.state().Ledger().Accounts())
	for n := range 100 {
		job := f.jobOf(rule, n)
		f.must(f.command(job.Key, build.TypeReserveToken, &job.TokenUse))
		f.must(f.startJob(job, 2))
		ends[n] = wall + jobLife
		if early := n - f.rng.IntN(8); ends[early] > wall {
			f.must(f.command(key("job", early), build.TypeEndJob, &build.EndJob{}))
			ends[early] = wall
		}
		if f.rng.IntN(8) == 0 {
			f.snapshotRestore(1)
		}
		wall += f.rng.Int64N(5) * jobLife / 4
		f.wallAt(wall)
		want := drop
		for _, end := range ends {
			if end > wall {
				want -= jobBudget
			}
		}
		ticks, _, _ := f.replicas[1].Deadlines()
		if got := f.balance(build.AccountID(f.requesters[0])); got != want || ticks != (want < drop) {
			t.Fatalf("job %d: the payer has %v, want %v; ticks are asked for: %v", n, got, want, ticks)
		}
		f.same()
	}
	f.wallAt(wall + build.MaxTokenMillis)
	f.wallAt(wall + 2*build.MaxTokenMillis)
	if in := f.probe().Internals(); in.Jobs+in.Tokens+in.Reservations > 0 || len(f.state().Ledger().Accounts()) != accounts {
		t.Errorf("%d jobs, %d tokens and %d reservations stay", in.Jobs, in.Tokens, in.Reservations)
	}
}

// Releases without these commands run beside this one until the switch.
func TestAccessIsUnknownUnderEarlierRules(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 1, replicas: 1, under: build.RulesSecured})
	stranger := key("job", 0)
	for kind, payload := range map[build.Type]wire.Record{
		build.TypeJoinWorker: &build.JoinWorker{Key: stranger}, build.TypeCIRule: &build.ChangeCIRule{}, build.TypeReserveToken: &build.TokenUse{Key: stranger},
		build.TypeStartJob: &build.StartJob{}, build.TypeEndJob: &build.EndJob{},
	} {
		for _, sender := range [][]byte{stranger, f.admin, f.workers[0]} {
			f.refused(f.send(f.command(sender, 999, payload))[0].Code, f.command(sender, kind, payload))
		}
	}
}
