package service

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/proof/cirun"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func (f *farm) asAdmin(kind build.Type, m wire.Record) build.ID {
	f.t.Helper()
	out := f.Apply(f.Command(fsmtest.Admin, kind, m))[0]
	if out.Code != build.Done {
		f.t.Fatalf("%v: %s", kind, out.Detail)
	}
	return out.Subject
}

func (f *farm) setTeam(rules []string, members ...*party) {
	m := build.TeamMembers{Rules: rules}
	for _, p := range members {
		m.Accounts = append(m.Accounts, p.ID())
	}
	slices.SortFunc(m.Accounts, wire.Compare32)
	f.asAdmin(build.TypeTeam, &build.SetTeam{Name: "web", Members: m})
}

// printing submits a build of the requester, and has its builder write a log to the key that its assignment names.
func (f *farm) printing(text string) (id, key build.ID) {
	f.t.Helper()
	p := newProject(f.t, text)
	terms := p.terms(f.pool)
	terms.LogKey = f.seal.Public()
	upload(f.t, f.requester, p.blobs...)
	receipt, err := f.requester.Do(f.t.Context(), build.TypeSubmit, &build.Submit{Terms: terms})
	check(f.t, err)
	id = build.ID(receipt.Subject)
	f.draw()
	holders, leases := f.assignments(id)
	f.FSM.Read(func(st *raftfsm.State) {
		for _, l := range assignments(st, holders[0].ID()).Leases {
			if build.ID(l.Build) == id {
				key = build.ID(l.LogKey)
			}
		}
	})
	chunk, err := seal.Log(key, id, leases[0], 0, []byte(text))
	check(f.t, err)
	_, err = holders[0].AppendLog(f.t.Context(), id, leases[0], 0, [][]byte{chunk})
	check(f.t, err)
	return id, key
}

// job starts a CI job of a rule.
func (f *farm) job(name string, rule build.ID, isolated bool) *party {
	c := fsmtest.Key("coordinator")
	m := &build.StartJob{Rule: rule, Isolated: isolated, TokenUse: build.TokenUse{Key: fsmtest.Key(name).PublicPKIX(), Token: fsmtest.Key(name).ID(), ExpiresWallMillis: 1000}}
	f.FSM.Read(func(st *raftfsm.State) {
		signature, _ := c.Sign(m.VouchBytes(st.Cluster())) // it never fails
		m.Vouches = []build.Vouch{{Coordinator: c.ID(), Signature: signature}}
	})
	if out := f.Apply(f.Command(c, build.TypeStartJob, m))[0]; out.Code != build.Done {
		f.t.Fatalf("starting a job: %s", out.Detail)
	}
	return f.dial(name)
}

// A colleague opened the log of CI's failed build, and was told to log in with the job's key.
func TestWhoReadsATeamsLogs(t *testing.T) {
	f := newFarm(t)
	ann, ben := f.requester, f.stranger
	read := func(p *party, id build.ID, team bool, key *seal.PrivateKey) (string, error) {
		chunks := p.ReadLog
		if team {
			chunks = p.ReadTeamLog
		}
		for c, err := range chunks(t.Context(), id, false) {
			if err != nil {
				return "", err
			}
			text, err := seal.OpenLog(key, id, build.ID(c.Lease), c.Offset, c.Data)
			return string(text), err
		}
		return "", nil
	}
	reads := func(who string, p *party, id build.ID, team bool, key *seal.PrivateKey) {
		t.Helper()
		if text, err := read(p, id, team, key); err != nil || text == "" {
			t.Errorf("%s reads %q: %v", who, text, err)
		}
	}
	refused := func(who string, p *party, id build.ID, team bool, says string) {
		t.Helper()
		text, err := read(p, id, team, buildlog.TeamKey())
		if status.Code(err) != codes.PermissionDenied || !strings.HasSuffix(err.Error(), says) {
			t.Errorf("%s reads %q: %v; want a refusal that ends with %q", who, text, err, says)
		}
	}
	earlier, _ := f.printing("before the team")
	rule := f.asAdmin(build.TypeCIRule, &build.ChangeCIRule{Rule: build.CIRule{Name: "app", System: build.GitLab, Payer: ann.ID(), LifeMillis: 3_600_000}})
	f.setTeam([]string{"app"}, ann, ben)
	id, _ := f.printing("the error")

	reads("a colleague", ben, id, true, buildlog.TeamKey())
	reads("a CI job", f.job("push", rule, false), id, true, buildlog.TeamKey())
	reads("the requester's earlier release", ann, id, false, f.seal)
	reads("the requester of an earlier log", ann, earlier, true, f.seal)
	refused("a colleague's earlier release", ben, id, false, "its log")
	refused("a colleague, of an earlier log", ben, earlier, true, "when it was written")
	for who, p := range map[string]*party{
		"an isolated job": f.job("fork", rule, true), "the admin": f.dial("admin"), "a coordinator": f.dial("coordinator"), "a worker": f.workers[0], "a key": f.dial("nobody"),
	} {
		refused(who, p, id, true, "its log")
	}
	if err := f.server.FollowLog(t.Context(), ben.ID(), id, false, func(*gavelv1.LogChunk) error { return nil }); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a colleague's token: %v", err)
	}

	run, err := f.server.Runs.Put(t.Context(), &cirun.Run{Rule: "app"})
	check(t, err)
	ended := &build.Build{Requester: build.ID{9}, Job: run, Terms: build.Terms{Pool: "house"}}
	for pool, want := range map[string]bool{"house": true, "spot": false} {
		ended.Terms.Pool = pool
		if a, err := f.server.AccessToBuild(t.Context(), ben.ID(), ended); err != nil || a != (LogAccess{Shared: want}) {
			t.Errorf("a job whose account has ended, in pool %s: %+v, %v", pool, a, err)
		}
		answer, err := gavelv1.NewInvocationsClient(ann.CASConn()).Sharing(t.Context(), &gavelv1.SharingRequest{Pool: pool})
		if err != nil || answer.Shared != want {
			t.Errorf("a console in pool %s: %v, %v", pool, answer, err)
		}
		f.FSM.Read(func(st *raftfsm.State) {
			b := &build.Build{Rules: build.NewestRules, Requester: ann.ID(), Terms: ended.Terms}
			if got := logKeyOf(st, b) != b.Terms.LogKey; got != want {
				t.Errorf("a builder in pool %s gets the team key: %v", pool, got)
			}
		})
	}

	f.setTeam(nil, ann)
	refused("a former member", ben, id, true, "its log")
	f.setTeam(nil, ann, ben)
	f.asAdmin(build.TypeTeamLogs, &build.SetTeamLogs{Name: "web"})
	refused("a colleague after the switch", ben, id, true, "logs: gavel team logs web shared")
	reads("the requester after the switch", ann, id, false, f.seal)
	if _, key := f.printing("after the switch"); key != f.seal.Public() {
		t.Error("after the switch a log is not encrypted to its requester")
	}
}

func TestAFarmUnderOlderRulesSharesNoLog(t *testing.T) {
	f := newFarmUnder(t, build.RulesTolerant)
	f.setTeam(nil, f.requester, f.stranger)
	if a := f.server.AccessTo(f.stranger.ID(), f.requester.ID(), ""); a.Shared || !strings.HasSuffix(a.Advice, "gavel cluster rules newest, and then gavel team logs web shared") {
		t.Errorf("%+v", a)
	}
}
