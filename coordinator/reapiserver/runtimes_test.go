package reapiserver

import (
	"slices"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// startJob opens the account of a CI job for which requester pays.
func (r *rig) startJob(k key, isolated bool) key {
	rule := r.do(admin, build.TypeCIRule, &build.ChangeCIRule{Rule: build.CIRule{Name: "app", System: build.GitHub, Payer: requester.id(), LifeMillis: 60_000}})
	start := &build.StartJob{Rule: rule, Isolated: isolated}
	start.TokenUse = build.TokenUse{Key: k.PublicPKIX(), Token: k.id(), ExpiresWallMillis: time.Now().Add(time.Minute).UnixMilli()}
	r.fsm.Read(func(st *raftfsm.State) {
		start.Vouches = []build.Vouch{{Coordinator: coordinator.id(), Signature: must(coordinator.Sign(start.VouchBytes(st.Cluster())))}}
	})
	r.do(coordinator, build.TypeStartJob, start)
	return k
}

func TestRunTimesStayInTheirTeam(t *testing.T) {
	r := newRig(t)
	report := func(by key, micros int64) {
		t.Helper()
		id := make([]byte, 16)
		id[0] = byte(micros)
		_, err := gavelv1.NewRunTimesClient(r.with(by)).Report(t.Context(), &gavelv1.RunTimeList{Times: []*gavelv1.RunTime{{Id: id, MeanMicros: micros}}})
		check(t, err)
	}
	want := func(reader key, micros ...int64) {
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

	team := build.TeamMembers{Accounts: []build.ID{requester.id(), other.id()}}
	slices.SortFunc(team.Accounts, wire.Compare32)
	r.do(admin, build.TypeTeam, &build.SetTeam{Name: "web", Members: team})
	report(other, 3)
	want("second job", 3)
	r.do(admin, build.TypeTeam, &build.SetTeam{Name: "web", Members: build.TeamMembers{Accounts: []build.ID{requester.id()}}})
	want(other)
}
