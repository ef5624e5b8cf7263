package service

import (
	"context"
	"crypto"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/logpublisher"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// Attestations returns the signed statements of a decided build. There is one statement for each worker that
// revealed a result in the first round or on a panel, if the requester can read that result. Only the requester
// and the coordinators may read the statements, because they contain the command and environment. So may
// a CI job that shares the build's result.
func (s *Server) Attestations(ctx context.Context, in *gavelv1.GetBuildRequest) (*gavelv1.AttestationsResponse, error) {
	return s.attestations(ctx, in.Build, s.Evidence.Lookup)
}

// Statements is like Attestations, but reads nothing from the log, so its cost
// does not grow with the log.
func (s *Server) Statements(ctx context.Context, id []byte) ([]*gavelv1.Attestation, error) {
	out, err := s.attestations(ctx, id, func(build.ID) (*logpublisher.Logged, error) { return nil, nil })
	return out.GetAttestations(), err
}

func (s *Server) attestations(ctx context.Context, id []byte, lookup func(build.ID) (*logpublisher.Logged, error)) (*gavelv1.AttestationsResponse, error) {
	caller, b, leave, err := s.admitForBuild(ctx, s.pending, id)
	if err != nil {
		return nil, err
	}
	defer leave()
	var may bool
	s.FSM.Read(func(st *raftfsm.State) { may = caller == b.Requester || st.ShareIndex(caller) != 0 })
	may = may || s.sharesResult(ctx, caller, b)
	if !may || b.Contest != nil && caller == b.Requester && caller != b.Inputs() { // a challenger may not read the challenged build's statements
		return nil, status.Error(codes.PermissionDenied, "only the build's requester may read its statements, because they contain the command and environment")
	}
	return s.attested(ctx, b, lookup)
}

// Attested is like Attestations, but does not check the caller's permission. The caller must have checked it.
func (s *Server) Attested(ctx context.Context, b *build.Build) (*gavelv1.AttestationsResponse, error) {
	return s.attested(ctx, b, s.Evidence.Lookup)
}

func (s *Server) attested(ctx context.Context, b *build.Build, lookup func(build.ID) (*logpublisher.Logged, error)) (*gavelv1.AttestationsResponse, error) {
	out := &gavelv1.AttestationsResponse{}
	if b.Verdict == 0 {
		return out, nil
	}
	logged, err := lookup(b.ID)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "reading the log: %v", err)
	}
	if logged != nil {
		if err := s.showLogged(out, logged); err != nil {
			return nil, status.Errorf(codes.Internal, "reading the log: %v", err)
		}
	}
	a, err := s.Blobs.Action(ctx, b.Inputs(), cas.OfSum(b.Terms.ActionDigest, int64(b.Terms.ActionBytes)))
	if errors.Is(err, cas.ErrNotFound) && logged != nil {
		return out, nil // the store has lost the action, so return only the transparency log's data
	}
	if cas.StoreFailed(err) {
		return nil, err
	}
	if err != nil {
		return nil, status.Errorf(codes.Internal, "reading the action: %v", err)
	}
	gone := s.departedOf(b)
	for i := range b.Attempts {
		attempt := &b.Attempts[i]
		if attempt.Round == build.RoundRecheck || attempt.LackedBytes || !readable(b, attempt) {
			continue
		}
		var entry *attest.LogEntry
		if logged != nil {
			entry = logged.Provenances[i]
		}
		shown, err := s.rebuildAttestation(ctx, a, b, attempt, entry, gone)
		if cas.StoreFailed(err) {
			return nil, err
		}
		if err != nil {
			// One author's invalid signature must not hide the others' statements.
			s.Log.Warn("attestation left out", "build", shortid.Of(b.ID), "worker", shortid.Of(attempt.Worker), "error", err)
			continue
		}
		out.Attestations = append(out.Attestations, shown)
	}
	return out, nil
}

// showLogged adds the transparency log's data about a build.
func (s *Server) showLogged(out *gavelv1.AttestationsResponse, logged *logpublisher.Logged) error {
	var g *raftfsm.Genesis
	s.FSM.Read(func(st *raftfsm.State) { g = st.Genesis() })
	out.Logged, out.Transcript, out.TrustedRoot, out.Genesis = true, logged.Transcript, string(logged.TrustedRoot), wire.Encode(g)
	out.Manifest, out.Status = logged.Manifest, string(logged.Status)
	if logged.Summary == nil {
		return nil
	}
	statement, sig, err := attest.ReadEnvelope(logged.Envelope)
	if err != nil {
		return err
	}
	r, err := attest.ReadLeaf(logged.Summary.Body)
	if err != nil {
		return err
	}
	public, err := keys.ParsePKIX(r.PKIX)
	if err != nil {
		return err
	}
	bundle, err := attest.AssembleLogged(statement, sig, public, logged.Summary)
	if err != nil {
		return err
	}
	out.SummaryBundle, out.SummaryEnvelope = string(bundle), string(logged.Envelope)
	out.ClusterKey = string(keys.PEM(r.PKIX))
	return nil
}

// rebuildAttestation reconstructs the statement that the attempt's worker signed. It bundles the statement
// with the signature and the log entry, if any.
func (s *Server) rebuildAttestation(ctx context.Context, a *action.Action, b *build.Build, attempt *build.Attempt, entry *attest.LogEntry, gone departed) (*gavelv1.Attestation, error) {
	m, err := s.Blobs.Manifest(ctx, b.Inputs(), manifestDigest(&attempt.Opening.Summary))
	if err != nil {
		return nil, err
	}
	var by action.Author
	var known [][]byte
	s.FSM.Read(func(st *raftfsm.State) {
		if w, ok := (withDeparted{st, b, gone}).Worker(attempt.Worker); ok {
			by = action.AuthorOf(s.cluster, b.ID, attempt, *w, st.Genesis().Simulated)
		}
		known = st.KeysAt(attempt.Worker, attempt.CommittedAt)
	})
	if p, ok := gone[attempt.Worker]; ok {
		known = append(known, p.Key)
	}
	if by.Worker == nil || len(known) == 0 {
		return nil, fmt.Errorf("worker %x is not registered", attempt.Worker)
	}
	var bundle, pkix []byte
	for _, by.Form = range attest.FormUnder(b.Rules).Accepted() {
		statement, unstated := a.Provenance(by, m).Statement()
		if unstated != nil {
			return nil, unstated
		}
		if bundle, pkix, err = assemble(statement, attempt.Opening.Signature, known, entry); err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	return &gavelv1.Attestation{
		Name: by.Worker.Name, Role: string(by.Role), Bundle: string(bundle), PublicKey: string(keys.PEM(pkix)), Result: idBytes(attempt.Result()),
	}, nil
}

// assemble bundles a statement with its author's signature and the log entry, if any. `known` lists the keys that
// the author had when it committed to the result. The bundle contains the key that made the signature.
func assemble(statement, signature []byte, known [][]byte, entry *attest.LogEntry) (bundle, pkix []byte, err error) {
	for _, pkix := range known {
		var public crypto.PublicKey
		if public, err = keys.ParsePKIX(pkix); err != nil {
			return nil, nil, err
		}
		if entry == nil {
			bundle, err = attest.Assemble(statement, signature, public)
		} else {
			bundle, err = attest.AssembleLogged(statement, signature, public, entry)
		}
		if err == nil {
			return bundle, pkix, nil
		}
	}
	return nil, nil, err
}
