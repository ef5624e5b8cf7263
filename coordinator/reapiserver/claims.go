package reapiserver

import (
	"context"
	"slices"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/coordinator/service"
	"gavel/internal/assurance"
	"gavel/internal/reapi/dedup"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// leaderTimeout is how long a claim (a request to be the only builder of an action) waits for the leader. If the leader
// does not answer, the action is built anyway.
const leaderTimeout = 2 * time.Second

var errNoLeader = status.Error(codes.FailedPrecondition, "the claims are not recorded, because the leader is not known")

// arbiter implements the gRPC service Claims, which keeps equal actions from being built at the same time. Only the
// leader's table of claims is used, so that a single place decides who builds.
type arbiter struct {
	gavelv1.UnimplementedClaimsServer
	farm  *service.Server
	table dedup.Table
}

// Renew implements gavelv1.ClaimsServer.
func (r *arbiter) Renew(ctx context.Context, q *gavelv1.RenewClaimsRequest) (*gavelv1.ClaimStates, error) {
	account, leave, err := builds{farm: r.farm}.admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := dedup.Check(q.Claims); err != nil {
		return nil, err
	}
	for _, c := range q.Claims {
		c.User = nil
	}
	return r.sendToLeader(ctx, account, q.Claims)
}

// Decide implements gavelv1.ClaimsServer.
func (r *arbiter) Decide(ctx context.Context, q *gavelv1.DecideClaimsRequest) (*gavelv1.ClaimStates, error) {
	if _, err := r.farm.Coordinator(ctx); err != nil {
		return nil, err
	}
	if len(q.Account) != len(build.ID{}) {
		return nil, status.Errorf(codes.InvalidArgument, "the account id has %d bytes, want 32", len(q.Account))
	}
	if err := dedup.Check(q.Claims); err != nil {
		return nil, err
	}
	if r.farm.Consensus.Status().State != "leader" {
		return nil, errNoLeader
	}
	return r.decide(build.ID(q.Account), q.Claims), nil
}

func (r *arbiter) decide(account build.ID, all []*gavelv1.Claim) *gavelv1.ClaimStates {
	var mate raftfsm.Teammate
	r.farm.FSM.Read(func(st *raftfsm.State) { mate = st.Teammate(account, "") })
	if mate.Customer { // only private pools share builds
		mate.Team = ""
	}
	out := &gavelv1.ClaimStates{States: r.table.State(dedup.Asker{Account: account, Team: mate.Team, Isolated: mate.Isolated}, all, r, time.Now())}
	out.Index, _ = r.farm.FSM.Applied()
	return out
}

// Private implements dedup.Farm.
func (r *arbiter) Private(name string) (private bool) {
	r.farm.FSM.Read(func(st *raftfsm.State) {
		pool, ok := st.Pool(name)
		private = ok && pool.Lane == build.LaneHouse
	})
	return private
}

// Awarded implements dedup.Farm.
func (r *arbiter) Awarded(id, requester build.ID) (awarded bool) {
	r.farm.FSM.Read(func(st *raftfsm.State) {
		b, ok := st.Build(id)
		awarded = ok && b.Requester == requester && b.Builder() != nil && b.State != build.Settled
	})
	return awarded
}

// sendToLeader sends an account's claims to the leader, and returns the leader's decisions.
func (r *arbiter) sendToLeader(ctx context.Context, account build.ID, all []*gavelv1.Claim) (*gavelv1.ClaimStates, error) {
	raft := r.farm.Consensus.Status()
	if raft.State == "leader" {
		return r.decide(account, all), nil
	}
	var peers []members.Peer
	if r.farm.Members != nil {
		peers = r.farm.Members.Others()
	}
	i := slices.IndexFunc(peers, func(p members.Peer) bool { return p.RaftID == raft.Leader.RaftID() })
	if i < 0 {
		return nil, errNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	out, err := gavelv1.NewClaimsClient(peers[i].Conn).Decide(ctx, &gavelv1.DecideClaimsRequest{Account: account[:], Claims: all})
	if err != nil || len(out.States) != len(all) { // with the leader's own code, a proxy would leave this coordinator
		return nil, status.Errorf(codes.FailedPrecondition, "the leader has not recorded the claims: %v", err)
	}
	if slices.ContainsFunc(out.States, func(s *gavelv1.ClaimState) bool { return s.GetOther() == gavelv1.ClaimState_OTHER_FINISHED }) {
		_ = r.farm.FSM.WaitApplied(ctx, out.Index) // the cache gives no result whose verdict this coordinator lacks
	}
	return out, nil
}

// afterMiss is called when a look-up has missed the action cache. A proxy may have attached a claim to the look-up,
// which is a request to be the only one that builds the action. afterMiss decides that claim, and sends the decision in
// the call's gRPC trailer.
func (r *arbiter) afterMiss(ctx context.Context) {
	said, c := metadata.ValueFromIncomingContext(ctx, dedup.Header), new(gavelv1.Claim)
	if len(said) != 1 || proto.Unmarshal([]byte(said[0]), c) != nil {
		return
	}
	if out, err := r.Renew(ctx, &gavelv1.RenewClaimsRequest{Claims: []*gavelv1.Claim{c}}); err == nil {
		raw, _ := proto.Marshal(out.States[0])                              // it has no text
		_ = grpc.SetTrailer(ctx, metadata.Pairs(dedup.Header, string(raw))) // without it, the proxy builds
	}
}

// claimsOf implements pipeline.Claims.
type claimsOf struct {
	results
	arbiter *arbiter
}

func (c claimsOf) Ask(ctx context.Context, a pipeline.Action, o assurance.Order, claim *gavelv1.Claim) (*repb.ActionResult, *gavelv1.ClaimState, error) {
	known, err := c.Lookup(ctx, a, o)
	if status.Code(err) == codes.NotFound {
		if states, failed := c.Renew(ctx, []*gavelv1.Claim{claim}); failed == nil {
			return nil, states[0], err
		}
	}
	return known, nil, err
}

func (c claimsOf) Renew(ctx context.Context, all []*gavelv1.Claim) ([]*gavelv1.ClaimState, error) {
	out, err := c.arbiter.sendToLeader(ctx, c.account, all)
	return out.GetStates(), err
}
