// Package provenancesigner is the service Provenance: it derives statements from a coordinator's evidence, and signs them with
// the cluster's key. It stores nothing, and takes no fact from its caller. It signs nothing for a result that was
// refuted or withdrawn, or for a step that the caller may not read.
package provenancesigner

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

const (
	// fullBytes is the response size at which no further statement is added.
	fullBytes = 8 << 20
	// maxStatementBytes limits a statement, so that its base64-encoded bundle stays within the size that a client reads. It
	// is enough for 200,000 inputs.
	maxStatementBytes = 36 << 20
)

// Server implements the service Provenance.
type Server struct {
	gavelv1.UnimplementedProvenanceServer
	farm  *service.Server
	steps func() lineage.Farm
	keys  []*keys.Signer
	slots *slots
}

// New returns a Provenance server. steps returns a client of the lineage index for one call, and that client takes the
// caller from the call's context. cluster holds this node's copies of the cluster's keys.
func New(farm *service.Server, steps func() lineage.Farm, cluster []*keys.Signer) *Server {
	return &Server{farm: farm, steps: steps, keys: cluster, slots: newSlots()}
}

// refusal is an error that says why the farm refuses to sign a statement. A retry will not help.
type refusal struct{ error }

// GRPCStatus returns the gRPC status of a refusal.
func (r refusal) GRPCStatus() *status.Status { return status.New(codes.FailedPrecondition, r.Error()) }

// admit authenticates a call, and waits for a free slot. Call leave when the call ends.
func (s *Server) admit(ctx context.Context) (caller build.ID, leave func(), err error) {
	caller, left, err := s.farm.Admit(ctx)
	if err != nil {
		return caller, nil, err
	}
	var release func()
	if !s.farm.Known(caller) {
		err = status.Error(codes.PermissionDenied, "your key has no account in this farm: give the key that built the file, or a key of the same team")
	} else if release, err = s.slots.take(ctx, caller); err != nil {
		err = status.FromContextError(err).Err()
	}
	if err != nil {
		left()
		return caller, nil, err
	}
	return caller, func() { release(); left() }, nil
}

// Steps implements gavelv1.ProvenanceServer.
func (s *Server) Steps(ctx context.Context, in *gavelv1.StepStatementsRequest) (*gavelv1.StepStatementsResponse, error) {
	_, leave, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if n := len(in.Steps); n == 0 || n > lineageclient.MaxSteps {
		return nil, status.Errorf(codes.InvalidArgument, "the request names %d steps, want 1 to %d", n, lineageclient.MaxSteps)
	}
	var of []lineage.Producer
	for _, m := range in.Steps {
		step, err := lineageclient.Step(m)
		if err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "invalid request: %v", err)
		}
		of = append(of, lineage.Producer{Step: step})
	}
	index := s.steps()
	proof, err := index.Evidence(ctx, of)
	if err != nil {
		return nil, err
	}
	evidence, err := s.open(proof)
	if err != nil {
		return nil, err
	}
	if in.Release {
		return s.release(evidence, of)
	}
	out := &gavelv1.StepStatementsResponse{}
	for i, size := 0, 0; i < len(of) && size < fullBytes; i++ {
		one := &gavelv1.StepStatement{}
		one.Bundle, err = s.signedStatement(ctx, index, evidence, of[i].Step)
		if _, refused := errors.AsType[refusal](err); refused {
			one.Refused = err.Error()
		} else if err != nil {
			return nil, err
		}
		out.Statements, size = append(out.Statements, one), size+len(one.Bundle)
	}
	return out, nil
}

// release returns one signed statement about the jobs of a release.
func (s *Server) release(e *opened, of []lineage.Producer) (_ *gavelv1.StepStatementsResponse, err error) {
	jobs := make([]*provenance.Facts, len(of))
	for i, p := range of {
		if jobs[i], err = e.facts(p.Step); err != nil {
			return nil, refusal{err}
		}
		jobs[i].Inputs = nil // the statement does not list them, and 256 lists may be large
	}
	bundle, err := s.sign(provenance.Release(jobs))
	return &gavelv1.StepStatementsResponse{Statements: []*gavelv1.StepStatement{{Bundle: bundle}}, Release: true}, err
}

// signedStatement returns the signed statement of a step.
func (s *Server) signedStatement(ctx context.Context, index lineage.Farm, e *opened, step lineage.Step) ([]byte, error) {
	facts, err := e.facts(step)
	if err != nil {
		return nil, refusal{err}
	}
	if err := checkNotRefuted(ctx, index, facts); err != nil {
		return nil, err
	}
	return s.sign(facts.Action())
}

// sign signs a statement, and returns it as a bundle.
func (s *Server) sign(statement []byte, unstated error) ([]byte, error) {
	if unstated != nil {
		return nil, refusal{unstated}
	}
	if len(statement) > maxStatementBytes {
		return nil, refusal{errors.New("the statement would be larger than the limit of 36 MiB")}
	}
	var pkix []byte
	var revoked bool
	s.farm.FSM.Read(func(st *raftfsm.State) {
		pkix, revoked = st.ClusterKey(), st.KeyRevoked(build.ClusterKeyID(st.Cluster()))
	})
	at := slices.IndexFunc(s.keys, func(k *keys.Signer) bool { return bytes.Equal(k.Public, pkix) })
	if revoked {
		return nil, refusal{errors.New("the cluster's key is revoked")}
	} else if at < 0 {
		return nil, status.Errorf(codes.Unavailable, "%s has no copy of the cluster's key", s.farm.Name)
	}
	public, err := keys.ParsePKIX(pkix)
	var signature, bundle []byte
	if err == nil {
		signature, err = attest.Sign(statement, s.keys[at])
	}
	if err == nil {
		bundle, err = attest.Assemble(statement, signature, public)
	}
	if err != nil {
		s.farm.Log.Warn("a statement cannot be signed", "error", err)
		return nil, status.Errorf(codes.Unavailable, "%s cannot sign with the cluster's key at the moment", s.farm.Name)
	}
	return bundle, nil
}
