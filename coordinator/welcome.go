package coordinator

import (
	"context"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas/remote"
	"gavel/coordinator/members"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// membershipServer implements the Membership service.
type membershipServer struct {
	gavelv1.UnimplementedMembershipServer
	*membership
	backingUp sync.Mutex // held while a backup is written
}

// Welcome implements gavelv1.MembershipServer.
func (e *membershipServer) Welcome(ctx context.Context, _ *gavelv1.WelcomeRequest) (*gavelv1.WelcomeResponse, error) {
	n := e.node
	caller, err := n.service.Caller(ctx)
	if err != nil {
		return nil, err
	}
	n.followLeader(ctx) // the caller may have joined at another coordinator
	var who raftfsm.Member
	listed := false
	n.fsm.Read(func(s *raftfsm.State) { who, listed = s.Member(caller) })
	if !listed || who.Standing != raftfsm.StandingCandidate {
		return nil, status.Error(codes.PermissionDenied, "only a coordinator that has just joined this cluster may call this method")
	}
	_ = e.refresh() // the follow loop repeats the refresh and logs any error
	out := &gavelv1.WelcomeResponse{Rosters: e.chain.Encode(), Early: n.config.LocalEarly, Direct: n.config.LocalDirect}
	if remote.Is(n.config.Store) {
		out.Store = n.config.Store
	}
	for _, ref := range []string{n.config.ClusterKey, n.config.NextClusterKey} {
		if ref == "" {
			continue
		}
		sealed, err := sealClusterKey(ref, n.cluster, &who.Coordinator)
		if err != nil {
			return nil, status.Errorf(codes.Internal, "%s cannot hand over the cluster's key: %v", n.config.Name, err)
		}
		out.ClusterKeys = append(out.ClusterKeys, sealed)
	}
	self, others := n.links.Now()
	for _, p := range append([]members.Peer{{Member: self}}, others...) {
		if p.Standing == members.Counting && p.Address != "" && build.MemberIndex(e.founders, p.ID) >= 0 {
			out.Founders = append(out.Founders, &gavelv1.FounderAddress{Name: p.Name, Address: p.Address, RaftAddress: p.RaftAddress})
		}
	}
	n.log.Info("hands the cluster's key to a candidate", "candidate", who.Name)
	return out, nil
}

// sealClusterKey encrypts a cluster key for a joining coordinator. For a key file it encrypts the file's
// bytes as they are, so a passphrase on the file still protects the key. For a KMS key it encrypts only
// the URI.
func sealClusterKey(ref string, cluster build.ID, to *build.Coordinator) (_ []byte, err error) {
	key := []byte(ref)
	if !strings.Contains(ref, "://") {
		if key, err = readBounded(ref, maxConfigBytes); err != nil {
			return nil, err
		}
		defer clear(key)
	}
	return seal.ClusterKey(to, cluster, key)
}
