package service

import (
	"encoding/hex"
	"slices"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// Before rules 11 the admin learns from the workers' streams who would lose work.
func TestClusterKnowsTheSandboxesOfConnectedWorkers(t *testing.T) {
	f := newFarmUnder(t, build.RulesTolerant)
	for i, said := range []*gavelv1.Sandbox{{Profiles: []string{"1-one-user", "nonsense"}, Release: "v2"}, nil} {
		stream, err := f.workers[i].Farm().Work(t.Context(), &gavelv1.WorkRequest{Sandbox: said})
		check(t, err)
		_, err = stream.Recv()
		check(t, err)
	}
	cluster, err := f.workers[0].Farm().Cluster(t.Context(), &gavelv1.ClusterRequest{})
	check(t, err)
	of := func(i int) *gavelv1.Sandbox {
		id := build.AccountID(f.workers[i].PublicPKIX())
		for _, n := range cluster.Nodes {
			if s := n.Sandboxes[hex.EncodeToString(id[:])]; s != nil {
				return s
			}
		}
		return nil
	}
	if !slices.Equal(of(0).GetProfiles(), []string{"1-one-user"}) || of(0).Release != "v2" || of(1) == nil || len(of(1).Profiles) > 0 || of(2) != nil {
		t.Errorf("a new, an old and a stopped worker are shown as %v, %v and %v", of(0), of(1), of(2))
	}
}
