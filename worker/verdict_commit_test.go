package worker

import (
	"context"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/raftfsm/build"
)

// lateRosters is a farm whose changes of members are known only after Info.
type lateRosters struct{ known, all build.Rosters }

func (r *lateRosters) Rosters() build.Rosters { return r.known }

func (r *lateRosters) Info(context.Context) (*gavelv1.InfoResponse, error) {
	r.known = r.all
	return &gavelv1.InfoResponse{}, nil
}

func TestOpeningsAreSealedToTheRosterOfTheirBuild(t *testing.T) {
	var keys []*seal.PrivateKey
	var rosters build.Rosters
	for range 3 {
		key, err := seal.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		public := key.Public()
		keys, rosters = append(keys, key), append(rosters, build.Roster{Members: []build.Coordinator{{SealKey: public[:]}}})
	}
	var id build.ID
	lodge := lodgerFor(t.Context(), id, rosters[0].Members, &lateRosters{all: rosters[1:]})
	opening := &build.Opening{Summary: build.Summary{Status: build.StatusExited}}
	for _, version := range []int{2, 0, 1} {
		lodged, err := lodge(assignment{roster: uint64(version)}, id, opening)
		if err != nil {
			t.Fatal(err)
		}
		for i, key := range keys {
			if _, err := seal.OpenLodgement(key, 0, 1, id, id, id, id, lodged); (err == nil) != (i == version) {
				t.Errorf("roster %d opens what is for roster %d: %v", i, version, err)
			}
		}
	}
	if _, err := lodge(assignment{roster: 3}, id, opening); err == nil {
		t.Error("an opening was sealed to a roster that does not exist")
	}
}
