package service

import (
	"testing"

	"gavel/api"
	"gavel/coordinator/ciruns"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm/build"
)

// A slow project once declared the time of a quick one with the same command.
func TestEarlierBuildsCountOnlyWithinAPayersProject(t *testing.T) {
	s := &Server{Config: Config{Purposes: ciruns.OpenPurposes(kvtest.Open(t), nil)}}
	ann, ben, named, unnamed := build.ID{1}, build.ID{2}, build.ID{3}, build.ID{4}
	check(t, s.Purposes.Put(t.Context(), named, ciruns.Purchase{Payer: ann, Purpose: api.Purpose{Project: "shop"}}))
	for _, c := range []struct {
		id, payer build.ID
		project   string
		want      bool
	}{
		{named, ann, "shop", true},
		{named, ann, "blog", false},
		{named, ann, "", false},
		{named, ben, "shop", false},
		{unnamed, ann, "", true},
		{unnamed, ann, "shop", false},
	} {
		if got := s.boughtFor(c.id, c.payer, c.project); got != c.want {
			t.Errorf("build %d, payer %d, project %q: got %v", c.id[0], c.payer[0], c.project, got)
		}
	}
}
