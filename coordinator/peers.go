package coordinator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/grpctuning"
	"gavel/coordinator/consensus"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/members"
	"gavel/coordinator/service"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// peers holds this node's connections to the other coordinators. Each call's token is valid only for
// the coordinator that is called.
type peers struct{ *members.Set }

// newPeers returns an empty set of peers for this node.
func newPeers(c *Config, g *raftfsm.Genesis, signer api.Signer, e *encryption, dialing grpc.DialOption) *peers {
	id := build.AccountID(signer.PublicPKIX())
	self := members.Member{ID: id, Name: c.Name, Address: c.self().Address, RaftID: members.RaftID(g.Coordinators, id), RaftAddress: c.self().RaftAddress}
	return &peers{members.NewSet(self, func(m members.Member) (*grpc.ClientConn, error) {
		return grpc.NewClient(m.Address, grpctuning.Client(farmtls.Loopback(m.Address),
			dialing,
			e.toPeer(m),
			grpc.WithPerRPCCredentials(api.NewCredentials(e.cluster, api.AudienceNode(m.ID), signer)),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingTimeout, Timeout: pingTimeout / 2}),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: reconnectMax}, MinConnectTimeout: pingTimeout}),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(api.MaxAnswerBytes), grpc.MaxCallSendMsgSize(api.MaxMessageBytes)))...)
	})}
}

// find looks up a coordinator by its Raft id. The result may be this node.
func (p *peers) find(id string) (consensus.Peer, bool) {
	m, others := p.Now()
	for _, o := range others {
		if o.RaftID == id {
			m = o.Member
		}
	}
	if m.RaftID != id {
		return consensus.Peer{}, false
	}
	return consensus.Peer{Name: m.Name, RaftAddr: m.RaftAddress, GRPCAddr: m.Address, ID: id}, true
}

func addressOf(c *Config, name string) (Peer, error) {
	for _, p := range c.Peers {
		if p.Name == name {
			return p, nil
		}
	}
	return Peer{}, fmt.Errorf("coordinator %q is in the genesis but not among the configured peers", name)
}

func (p *peers) node(match func(members.Peer) bool) (gavelv1.NodeClient, error) {
	for _, peer := range p.Others() {
		if match(peer) {
			return peer.Node, nil
		}
	}
	return nil, errors.New("the requested peer is not a coordinator of this cluster")
}

// Forward implements consensus.Forwarder.
func (p *peers) Forward(ctx context.Context, leader consensus.Peer, commands []build.Command) ([]build.Outcome, uint64, error) {
	node, err := p.node(func(peer members.Peer) bool { return peer.RaftID == leader.RaftID() })
	if err != nil {
		return nil, 0, fmt.Errorf("%w: leader %q: %w", consensus.ErrNoLeader, leader.Name, err)
	}
	in := &gavelv1.ProposeRequest{}
	for i := range commands {
		in.Commands = append(in.Commands, wire.Encode(&commands[i]))
	}
	answer, err := node.Propose(ctx, in)
	if err != nil {
		return nil, 0, service.PeerError(err)
	}
	outcomes := make([]build.Outcome, len(answer.Outcomes))
	for i, o := range answer.Outcomes {
		if len(o.Subject) != 32 {
			return nil, 0, fmt.Errorf("%w: the leader's answer is malformed", consensus.ErrOutcomeUnknown)
		}
		outcomes[i] = build.Outcome{Code: build.Code(o.Code), Detail: o.Detail, Subject: build.ID(o.Subject)}
	}
	return outcomes, answer.Index, nil
}

// Partial implements farmtasks.Peers.
func (p *peers) Partial(ctx context.Context, to build.ID, d raftfsm.Demand, part beacon.Partial) error {
	node, err := p.node(func(peer members.Peer) bool { return peer.ID == to })
	if err != nil {
		return err
	}
	_, err = node.Partial(ctx, &gavelv1.PartialRequest{Purpose: d.Purpose, Subject: d.Build[:], Round: d.Round, Share: part.Index, Signature: part.Sig[:]})
	return err
}

// Vouch implements farmtasks.Peers.
func (p *peers) Vouch(ctx context.Context, to build.ID, kind build.Type, buildID, assignment build.ID) ([]byte, error) {
	node, err := p.node(func(peer members.Peer) bool { return peer.ID == to })
	if err != nil {
		return nil, err
	}
	in := &gavelv1.VouchRequest{Kind: gavelv1.VouchRequest_KIND_STORED, Build: buildID[:], Lease: assignment[:]}
	if kind == build.TypeMismatch {
		in.Kind = gavelv1.VouchRequest_KIND_MISMATCH
	}
	answer, err := node.Vouch(ctx, in)
	if err != nil {
		return nil, err
	}
	if len(answer.Signature) == 0 {
		return nil, errors.New(answer.Reason)
	}
	return answer.Signature, nil
}

// Cosign implements logpublisher.Peers.
func (p *peers) Cosign(ctx context.Context, at build.ID, checkpoint []byte) ([]byte, error) {
	node, err := p.node(func(peer members.Peer) bool { return peer.ID == at })
	if err != nil {
		return nil, err
	}
	answer, err := node.Cosign(ctx, &gavelv1.CosignRequest{Checkpoint: checkpoint})
	if err != nil {
		return nil, err
	}
	return answer.Line, nil
}

// ReadLog implements logpublisher.Peers.
func (p *peers) ReadLog(ctx context.Context, at build.ID, path string, limit int64) ([]byte, error) {
	node, err := p.node(func(peer members.Peer) bool { return peer.ID == at })
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	parts, err := node.ReadLogFile(ctx, &gavelv1.ReadLogFileRequest{Path: path})
	if err != nil {
		return nil, err
	}
	var raw []byte
	for {
		part, err := parts.Recv()
		if errors.Is(err, io.EOF) {
			return raw, nil
		}
		if status.Code(err) == codes.NotFound {
			return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
		}
		if err != nil {
			return nil, err
		}
		if raw = append(raw, part.Data...); int64(len(raw)) > limit {
			return nil, fmt.Errorf("%s has more than %d bytes", path, limit)
		}
	}
}

// LoggedBuilds implements logpublisher.Peers.
func (p *peers) LoggedBuilds(ctx context.Context, at build.ID, from, to uint64) ([]logpublisher.LoggedBuild, error) {
	node, err := p.node(func(peer members.Peer) bool { return peer.ID == at })
	if err != nil {
		return nil, err
	}
	answer, err := node.LoggedBuilds(ctx, &gavelv1.LoggedBuildsRequest{From: from, To: to})
	if err != nil {
		return nil, err
	}
	out := make([]logpublisher.LoggedBuild, len(answer.Builds))
	for i, b := range answer.Builds {
		if len(b.Build) != 32 {
			return nil, errors.New("the peer's answer is malformed: a build id is not 32 bytes long")
		}
		out[i].Item, out[i].Build = b.Item, build.ID(b.Build)
		if err := wire.Decode(b.Place, &out[i].Place); err != nil {
			return nil, fmt.Errorf("the peer's answer is malformed: %w", err)
		}
	}
	return out, nil
}
