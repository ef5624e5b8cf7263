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

// lodger encrypts an opening to the coordinators under whom an assignment's build began. See
// seal.Lodgement.
type lodger func(l assignment, commitment build.ID, o *build.Opening) ([]byte, error)

// rosterSource knows a farm's changes of members, and learns of new ones from Info.
type rosterSource interface {
	Rosters() build.Rosters
	Info(context.Context) (*gavelv1.InfoResponse, error)
}

// foundersOf returns the coordinators of the genesis in info.
func foundersOf(info *gavelv1.InfoResponse) ([]build.Coordinator, error) {
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return nil, err
	}
	if g.Digest() != build.ID(info.Cluster) {
		return nil, errors.New("the coordinator sent the genesis of another farm")
	}
	return g.Coordinators, nil
}

// lodgerFor returns the lodger of a farm. Until ctx ends, it asks for rosters that it does not know.
func lodgerFor(ctx context.Context, cluster build.ID, founders []build.Coordinator, farm rosterSource) lodger {
	return func(l assignment, commitment build.ID, o *build.Opening) ([]byte, error) {
		if l.roster > uint64(len(farm.Rosters())) {
			if _, err := farm.Info(ctx); err != nil {
				return nil, err
			}
		}
		members := farm.Rosters().At(l.roster, founders)
		if members == nil {
			return nil, fmt.Errorf("the build began under roster %d of the coordinators, and the farm does not show that roster", l.roster)
		}
		return seal.Lodgement(members, cluster, l.build, l.id, commitment, o)
	}
}
