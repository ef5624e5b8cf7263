package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// admitted returns a farm whose first two requesters and a worker belong to one operator.
func admitted(t *testing.T, lane build.Lane, rules build.Rules) (f *farm, ann, ben ID) {
	f = newFarm(t, farmOptions{lane: lane, workers: 1, replicas: 2, drop: 10 * jobBudget, under: rules})
	ann, ben = build.AccountID(f.requesters[0]), build.AccountID(f.requesters[1])
	f.admitTo("op-000", ann, ben)
	return f, ann, ben
}

// admitTo gives the first worker's operator these requesters.
func (f *farm) admitTo(operator string, accounts ...ID) {
	m := &build.Admit{Operator: operator, Members: []build.Member{{Account: build.AccountID(f.workers[0]), Machine: "m-000"}}}
	for _, a := range accounts {
		m.Members = append(m.Members, build.Member{Account: a})
	}
	m.SortMembers()
	f.must(f.command(f.admin, build.TypeAdmit, m))
}

func (f *farm) setTeam(name string, m build.TeamMembers) build.Command {
	return f.command(f.admin, build.TypeTeam, &build.SetTeam{Name: name, Members: m})
}

func (f *farm) wantTeam(account ID, want string) {
	f.t.Helper()
	for _, r := range f.replicas {
		if got := r.State().Teammate(account, ""); got.Team != want {
			f.t.Errorf("%s is in team %q, want %q", got.Name, got.Team, want)
		}
	}
}

func TestOperatorsAreTeamsOnlyInNewPrivateFarms(t *testing.T) {
	f, ann, ben := admitted(t, build.LaneHouse, build.NewestRules)
	f.wantTeam(ann, "op-000")
	f.wantTeam(build.AccountID(f.workers[0]), "") // a worker's key reads no cache
	f.admitTo("op-000", ann)
	f.wantTeam(ben, "")
	f.must(f.setTeam("op-000", build.TeamMembers{}))
	f.wantTeam(ann, "")
	f.must(f.command(f.admin, build.TypeTeam, &build.SetTeam{Name: "op-000", Remove: true}))
	f.wantTeam(ann, "op-000")

	f, ann, _ = admitted(t, build.LaneSpot, build.NewestRules)
	f.wantTeam(ann, "")
	f.must(f.setTeam("op-000", build.TeamMembers{Operator: true}))
	f.wantTeam(ann, "op-000")

	f, ann, _ = admitted(t, build.LaneHouse, build.RulesGuarded)
	f.refusedFor("registered worker", f.setTeam("op-000", build.TeamMembers{Operator: true})) // as in the releases
	for _, r := range f.replicas {
		r.SetRules(build.NewestRules)
	}
	f.wantTeam(ann, "")
}

func TestTheAdminSetsTeams(t *testing.T) {
	f, ann, ben := admitted(t, build.LaneHouse, build.NewestRules)
	uploads := func(key []byte, name string) build.Command {
		return f.command(key, build.TypeTeamUploads, &build.SetTeamUploads{Name: name, Shared: true})
	}
	f.must(f.setTeam("web", build.TeamMembers{Accounts: []ID{ann}}))
	f.must(uploads(f.admin, "web"))
	f.must(f.setTeam("web", build.TeamMembers{Accounts: []ID{ann}}))
	f.snapshotRestore(1)
	f.wantTeam(ann, "web")
	f.wantTeam(ben, "op-000")
	if !f.state().Teammate(ann, "").Uploads || f.state().Teammate(ben, "").Uploads {
		t.Error("only team web shares its uploads")
	}
	f.refused(build.CodeNotAllowed, uploads(f.requesters[1], "op-000"))
	f.refusedFor("no team", uploads(f.admin, "nobody"))
	f.refusedFor(`in team "web"`, f.setTeam("other", build.TeamMembers{Accounts: []ID{ann}}))
	f.refusedFor("without duplicates", f.setTeam("other", build.TeamMembers{Accounts: []ID{ben, ben}}))
	f.refusedFor("no account", f.setTeam("other", build.TeamMembers{Accounts: []ID{{1}}}))
	f.refusedFor("list only requesters", f.setTeam("other", build.TeamMembers{Accounts: []ID{build.AccountID(f.workers[0])}}))
	f.refusedFor("no rule", f.setTeam("other", build.TeamMembers{Rules: []string{"app"}}))
	f.refusedFor("no operator", f.setTeam("other", build.TeamMembers{Operator: true}))
	f.refusedFor("needs a name", f.setTeam("a b", build.TeamMembers{}))
	f.same()
}

func TestJobsAreInTheTeamOfTheirRule(t *testing.T) {
	f, _, _ := admitted(t, build.LaneHouse, build.NewestRules)
	start := f.jobOf(f.must(f.addCIRule()), 0)
	start.Isolated = true
	job := f.must(f.startJob(start, 2))
	f.wantTeam(job, "op-000") // its payer's
	f.must(f.setTeam("web", build.TeamMembers{Rules: []string{"app"}}))
	f.wantTeam(job, "web")
	if m := f.state().Teammate(job, ""); !m.Isolated || m.Rule != "app" {
		t.Errorf("the job is %+v", m)
	}
	gone := ID{9} // a job whose account is closed
	if m := f.state().Teammate(gone, "app"); m.Team != "web" {
		t.Errorf("an earlier job is %+v", m)
	}
	f.must(f.command(f.admin, build.TypeCIRule, &build.ChangeCIRule{Remove: true, Rule: build.CIRule{Name: "app"}}))
	f.wantTeam(job, "")
	if m := f.state().Teammate(gone, "app"); m.Team != "" {
		t.Errorf("an earlier job of a removed rule is %+v", m)
	}
}

func TestOnlyNewTeamsShareLogsUnasked(t *testing.T) {
	var f *farm
	logs := func(key []byte, name string, shared bool) build.Command {
		return f.command(key, build.TypeTeamLogs, &build.SetTeamLogs{Name: name, Shared: shared})
	}
	want := func(account ID, shared bool) {
		t.Helper()
		f.snapshotRestore(1)
		for _, r := range f.replicas {
			if m := r.State().Teammate(account, ""); m.Logs != shared || m.Team == "" {
				t.Errorf("%+v, want a team whose Logs is %v", m, shared)
			}
		}
	}
	f, ann, ben := admitted(t, build.LaneHouse, build.NewestRules)
	want(ann, true)
	f.refused(build.CodeNotAllowed, logs(f.requesters[0], "op-000", false))
	f.refusedFor("no team", logs(f.admin, "nobody", true))
	on, with := logs(f.admin, "op-000", true), f.setTeam("op-000", build.TeamMembers{Accounts: []ID{ben}})
	f.must(on)
	f.must(with)
	f.must(logs(f.admin, "op-000", false))
	f.must(f.setTeam("op-000", build.TeamMembers{Accounts: []ID{ann}}))
	f.must(f.command(f.admin, build.TypeTeamUploads, &build.SetTeamUploads{Name: "op-000", Shared: true}))
	f.send(on, with) // somebody replays them
	want(ann, false)
	f.wantTeam(ben, "")
	f.same()

	f, ann, ben = admitted(t, build.LaneHouse, build.RulesTolerant)
	f.must(f.setTeam("web", build.TeamMembers{Accounts: []ID{ben}}))
	f.refusedFor("registered worker", logs(f.admin, "web", true)) // as in the releases
	f.must(f.rulesCommand(build.NewestRules, 3))
	want(ann, false)
	f.must(f.setTeam("op-000", build.TeamMembers{Operator: true}))
	f.must(f.setTeam("web", build.TeamMembers{Accounts: []ID{ben}}))
	want(ann, false)
	want(ben, false)
	f.must(logs(f.admin, "web", true))
	want(ben, true)
	f.must(f.setTeam("new", build.TeamMembers{Accounts: []ID{ann}}))
	want(ann, true)
	f.same()
}
