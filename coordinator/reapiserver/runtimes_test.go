package reapiserver

import (
	"slices"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// startJob opens the account of a CI job for which requester pays.
func (r *rig) startJob(k fsmtest.Key, isolated bool) fsmtest.Key {
	rule := r.driver.Do(admin, build.TypeCIRule, &build.ChangeCIRule{Rule: build.CIRule{Name: "app", System: build.GitHub, Payer: requester.ID(), LifeMillis: 60_000}})
	start := &build.StartJob{Rule: rule.Subject, Isolated: isolated}
	start.TokenUse = build.TokenUse{Key: k.PublicPKIX(), Token: k.ID(), ExpiresWallMillis: time.Now().Add(time.Minute).UnixMilli()}
	r.driver.FSM.Read(func(st *raftfsm.State) {
		start.Vouches = []build.Vouch{{Coordinator: coordinator.ID(), Signature: must(coordinator.Sign(start.VouchBytes(st.Cluster())))}}
	})
	r.driver.Do(coordinator, build.TypeStartJob, start)
	return k
}

func TestRunTimesStayInTheirTeam(t *testing.T) {
	r := newRig(t)
	report := func(by fsmtest.Key, micros int64) {
		t.Helper()
		id := make([]byte, 16)
		id[0] = byte(micros)
		_, err := gavelv1.NewRunTimesClient(r.with(by)).Report(t.Context(), &gavelv1.RunTimeList{Times: []*gavelv1.RunTime{{Id: id, MeanMicros: micros}}})
		check(t, err)
	}
	want := func(reader fsmtest.Key, micros ...int64) {
		t.Helper()
		var got []int64
		for _, one := range must(gavelv1.NewRunTimesClient(r.with(reader)).Recall(t.Context(), &gavelv1.RecallRunTimesRequest{})).Times {
			got = append(got, one.MeanMicros)
		}
		if !slices.Equal(got, micros) {
			t.Errorf("%s learns the times %v, want %v", reader, got, micros)
		}
	}
	report(r.startJob("first job", false), 1)
	report(r.startJob("pull request", true), 2)
	want(r.startJob("second job", false), 1)
	want(r.startJob("next pull request", true), 1, 2)
	want(requester, 1)
	want(other)

	team := build.TeamMembers{Accounts: []build.ID{requester.ID(), other.ID()}}
	slices.SortFunc(team.Accounts, wire.Compare32)
	r.driver.Do(admin, build.TypeTeam, &build.SetTeam{Name: "web", Members: team})
	report(other, 3)
	want("second job", 3)
	r.driver.Do(admin, build.TypeTeam, &build.SetTeam{Name: "web", Members: build.TeamMembers{Accounts: []build.ID{requester.ID()}}})
	want(other)
}
