package service

import (
	"context"
	"errors"
	"io/fs"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/consensus"
	"gavel/coordinator/farmtasks"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/tlog"
)

// node implements the Node service. Only coordinators of this cluster may call it, with
// tokens that are valid for this coordinator alone.
type node struct {
	gavelv1.UnimplementedNodeServer
	*Server
}

// Propose proposes forwarded commands if this node is the leader. The gRPC code of an error tells the forwarding
// node which consensus error occurred; see PeerError.
func (n *node) Propose(ctx context.Context, in *gavelv1.ProposeRequest) (*gavelv1.ProposeResponse, error) {
	if _, err := n.Coordinator(ctx); err != nil {
		return nil, err
	}
	if len(in.Commands) > maxForwarded {
		return nil, status.Errorf(codes.InvalidArgument, "the request has %d commands, at most %d are allowed", len(in.Commands), maxForwarded)
	}
	commands := make([]build.Command, len(in.Commands))
	for i, raw := range in.Commands {
		if err := wire.Decode(raw, &commands[i]); err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
	}
	outcomes, index, err := n.Consensus.ProposeHere(ctx, commands)
	if err != nil {
		return nil, peerStatus(err)
	}
	out := &gavelv1.ProposeResponse{Index: index}
	for _, o := range outcomes {
		out.Outcomes = append(out.Outcomes, &gavelv1.Outcome{Code: uint32(o.Code), Detail: o.Detail, Subject: idBytes(o.Subject), Index: index})
	}
	return out, nil
}

// peerStatus turns a consensus error into a gRPC status, which PeerError reads.
func peerStatus(err error) error {
	code := codes.Aborted // the outcome is unknown
	switch {
	case errors.Is(err, consensus.ErrNoLeader):
		code = codes.FailedPrecondition
	case errors.Is(err, consensus.ErrBusy):
		code = codes.ResourceExhausted
	case errors.Is(err, consensus.ErrRefused):
		code = codes.InvalidArgument
	}
	return status.Error(code, err.Error())
}

// PeerError turns the gRPC status of a peer's Propose back into a consensus error. After any other
// error, such as a broken connection, the outcome is unknown.
func PeerError(err error) error {
	kind := consensus.ErrOutcomeUnknown
	switch status.Code(err) {
	case codes.FailedPrecondition:
		kind = consensus.ErrNoLeader
	case codes.ResourceExhausted:
		kind = consensus.ErrBusy
	case codes.InvalidArgument:
		kind = consensus.ErrRefused
	}
	return &peerError{kind: kind, cause: err}
}

type peerError struct{ kind, cause error }

func (e *peerError) Error() string   { return status.Convert(e.cause).Message() }
func (e *peerError) Unwrap() []error { return []error{e.kind, e.cause} }

// Partial accepts a peer's partial beacon signature.
func (n *node) Partial(ctx context.Context, in *gavelv1.PartialRequest) (*gavelv1.PartialResponse, error) {
	from, err := n.Coordinator(ctx)
	if err != nil {
		return nil, err
	}
	subject, err := id32("subject", in.Subject)
	if err != nil {
		return nil, err
	}
	p := beacon.Partial{Index: in.Share}
	if len(in.Signature) != len(p.Sig) || len(in.Purpose) > maxPurposeBytes {
		return nil, status.Error(codes.InvalidArgument, "malformed partial signature")
	}
	copy(p.Sig[:], in.Signature)
	if err := n.Duties.TakePartial(from, raftfsm.Demand{Purpose: in.Purpose, Build: subject, Round: in.Round}, p); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &gavelv1.PartialResponse{}, nil
}

// Vouch signs the claim that a peer asks about, if this node's own check confirms it.
func (n *node) Vouch(ctx context.Context, in *gavelv1.VouchRequest) (*gavelv1.VouchResponse, error) {
	if _, err := n.Coordinator(ctx); err != nil {
		return nil, err
	}
	if in.Kind == gavelv1.VouchRequest_KIND_RESERVED || in.Kind == gavelv1.VouchRequest_KIND_JOB {
		return n.vouchJob(ctx, in)
	}
	id, err := id32("build", in.Build)
	if err != nil {
		return nil, err
	}
	assignment, err := id32("lease", in.Lease)
	if err != nil {
		return nil, err
	}
	vouch := n.Duties.VouchStored
	switch in.Kind {
	case gavelv1.VouchRequest_KIND_STORED:
	case gavelv1.VouchRequest_KIND_MISMATCH:
		vouch = n.Duties.VouchMismatch
	default:
		return nil, status.Errorf(codes.InvalidArgument, "unknown vouch kind %d", in.Kind)
	}
	out := &gavelv1.VouchResponse{Coordinator: idBytes(n.id)}
	if out.Signature, err = vouch(ctx, id, assignment); err != nil {
		out.Signature, out.Reason = nil, err.Error()
	}
	return out, nil
}

// Status returns this node's own status.
func (n *node) Status(ctx context.Context, in *gavelv1.StatusRequest) (*gavelv1.NodeStatus, error) {
	if _, err := n.Coordinator(ctx); err != nil {
		return nil, err
	}
	switch {
	case in.Connected:
		out := &gavelv1.NodeStatus{}
		for _, id := range n.connected.list() {
			out.Connected = append(out.Connected, idBytes(id))
		}
		return out, nil
	case in.Queued:
		return &gavelv1.NodeStatus{Queued: n.demand.sum(n.now())}, nil
	}
	return n.ownStatus(), nil
}

// Archived returns a settled build from this node's archive.
func (n *node) Archived(ctx context.Context, in *gavelv1.GetBuildRequest) (*gavelv1.ArchivedResponse, error) {
	if _, err := n.Coordinator(ctx); err != nil {
		return nil, err
	}
	id, err := id32("build", in.Build)
	if err != nil {
		return nil, err
	}
	b, err := n.Archive.Get(id)
	if errors.Is(err, farmtasks.ErrNotArchived) {
		return &gavelv1.ArchivedResponse{}, nil
	}
	if err != nil {
		return nil, status.Errorf(codes.Internal, "reading the archive: %v", err)
	}
	return &gavelv1.ArchivedResponse{Record: wire.Encode(b)}, nil
}

// Cosign signs a checkpoint of the cluster's log, if the checkpoint is consistent with this node's log.
func (n *node) Cosign(ctx context.Context, in *gavelv1.CosignRequest) (*gavelv1.CosignResponse, error) {
	if _, err := n.Coordinator(ctx); err != nil {
		return nil, err
	}
	line, err := n.Evidence.Cosign(ctx, in.Checkpoint)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &gavelv1.CosignResponse{Line: line}, nil
}

// LoggedBuilds lists the builds in this node's log.
func (n *node) LoggedBuilds(ctx context.Context, in *gavelv1.LoggedBuildsRequest) (*gavelv1.LoggedBuildsResponse, error) {
	if _, err := n.Coordinator(ctx); err != nil {
		return nil, err
	}
	builds, err := n.Evidence.LoggedBuilds(in.From, in.To)
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	out := &gavelv1.LoggedBuildsResponse{}
	for i := range builds {
		b := &builds[i]
		out.Builds = append(out.Builds, &gavelv1.LoggedBuild{Item: b.Item, Build: idBytes(b.Build), Place: wire.Encode(&b.Place)})
	}
	return out, nil
}

// ReadLogFile sends a file of this node's log.
func (n *node) ReadLogFile(in *gavelv1.ReadLogFileRequest, out grpc.ServerStreamingServer[gavelv1.LogFilePart]) error {
	if _, err := n.Coordinator(out.Context()); err != nil {
		return err
	}
	raw, err := n.Evidence.ReadFile(in.Path, tlog.MaxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return status.Error(codes.NotFound, err.Error())
	}
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	for len(raw) > 0 {
		part := raw[:min(len(raw), logFilePartBytes)]
		if err := out.Send(&gavelv1.LogFilePart{Data: part}); err != nil {
			return err
		}
		raw = raw[len(part):]
	}
	return nil
}
