package worker

import (
	"context"
	"errors"
	"fmt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// A lodger encrypts an opening (the data behind a commitment) for the coordinators. The recipients are the
// coordinators that the farm had when the build began. See seal.Lodgement.
type lodger func(l assignment, commitment build.ID, o *build.Opening) ([]byte, error)

// rosterSource provides a farm's rosters. Calling Info fetches new ones.
type rosterSource interface {
	Rosters() build.Rosters
	Info(context.Context) (*gavelv1.InfoResponse, error)
}

// foundersOf returns the coordinators that are listed in the farm's genesis file.
func foundersOf(info *gavelv1.InfoResponse) ([]build.Coordinator, error) {
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return nil, err
	}
	if g.Digest() != build.ID(info.Cluster) {
		return nil, errors.New("the coordinator sent a genesis file that belongs to another farm")
	}
	return g.Coordinators, nil
}

// lodgerFor returns the lodger of a farm. The lodger fetches unknown rosters,
// and works until ctx ends.
func lodgerFor(ctx context.Context, cluster build.ID, founders []build.Coordinator, farm rosterSource) lodger {
	return func(l assignment, commitment build.ID, o *build.Opening) ([]byte, error) {
		if l.roster > uint64(len(farm.Rosters())) {
			if _, err := farm.Info(ctx); err != nil {
				return nil, err
			}
		}
		members := farm.Rosters().At(l.roster, founders)
		if members == nil {
			return nil, fmt.Errorf("the build began under coordinator roster %d, but the farm does not list that roster", l.roster)
		}
		return seal.Lodgement(members, cluster, l.build, l.id, commitment, o)
	}
}
