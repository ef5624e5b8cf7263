package coordinator

import (
	"google.golang.org/grpc"

	"gavel/internal/node/localuser"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm"
)

// ownerOnlyOptions returns the gRPC server options for a farm that uses the weak sandbox. They restrict the farm to the
// user who started it. For any other farm it returns nil.
func ownerOnlyOptions(g *raftfsm.Genesis) []grpc.ServerOption {
	if !trialfarm.Founded(g) {
		return nil
	}
	return localuser.OnlyOwner("this farm has the weaker sandbox, so it serves only the user who started it", "Start your own with gavel up")
}
