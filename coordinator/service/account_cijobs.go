package service

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/citokens"
	"gavel/coordinator/members"
	"gavel/internal/proof/cirun"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// jobVouchTimeout gives another coordinator enough time to fetch two documents from a token issuer.
const jobVouchTimeout = 15 * time.Second

// jobs implements the Jobs service.
type jobs struct {
	gavelv1.UnimplementedJobsServer
	*Server
}

// Rules lists the CI rules. Only the admin may call it.
func (j *jobs) Rules(ctx context.Context, _ *gavelv1.JobRulesRequest) (*gavelv1.JobRulesResponse, error) {
	caller, err := j.Caller(ctx)
	if err != nil {
		return nil, err
	}
	var admin bool
	j.FSM.Read(func(st *raftfsm.State) { admin = caller == build.AccountID(st.Genesis().AdminKey) })
	if !admin {
		return nil, status.Error(codes.PermissionDenied, "only the admin may list the rules for CI jobs")
	}
	rules, err := j.ciRules(ctx)
	if err != nil {
		return nil, err
	}
	out := &gavelv1.JobRulesResponse{}
	for _, r := range rules {
		out.Rules = append(out.Rules, wire.Encode(r))
	}
	return out, nil
}

// ciRules returns the CI rules, after this node has applied all entries
// committed before the call.
func (s *Server) ciRules(ctx context.Context) (rules []*build.CIRule, err error) {
	if err = s.CatchUp(ctx); err == nil {
		s.FSM.Read(func(st *raftfsm.State) { rules = st.CIRules() })
	}
	return rules, err
}

// admitKey is like admit, but refuses the call unless it was made with the given key.
func (j *jobs) admitKey(ctx context.Context, key []byte) (leave func(), err error) {
	caller, leave, err := j.admit(ctx, j.pending)
	if err == nil && caller != build.AccountID(key) {
		leave()
		return nil, status.Error(codes.PermissionDenied, "the key in the request is not the key that made this call")
	}
	return leave, err
}

// Reserved collects a threshold of coordinator signatures which confirm that a CI token is reserved for the
// caller's key.
func (j *jobs) Reserved(ctx context.Context, in *gavelv1.ReservedRequest) (*gavelv1.ReservedResponse, error) {
	var use build.TokenUse
	if wire.Decode(in.Use, &use) != nil {
		use = build.TokenUse{} // admitKey then refuses the empty key
	}
	leave, err := j.admitKey(ctx, use.Key)
	if err != nil {
		return nil, err
	}
	defer leave()
	msg, err := j.checkReserved(ctx, &use)
	if err != nil {
		return nil, err
	}
	vouches, err := j.gather(ctx, msg, &gavelv1.VouchRequest{Kind: gavelv1.VouchRequest_KIND_RESERVED, Use: in.Use})
	if err != nil {
		return nil, err
	}
	out := &gavelv1.ReservedResponse{}
	for i := range vouches {
		out.Vouches = append(out.Vouches, wire.Encode(&vouches[i]))
	}
	return out, nil
}

// checkReserved checks that the farm state has a token reservation, and returns the message that this
// node signs to confirm the reservation.
func (s *Server) checkReserved(ctx context.Context, use *build.TokenUse) (msg []byte, err error) {
	if err := s.FollowLeader(ctx); err != nil { // a stranger may have made the reservation, and can ask again and again
		return nil, err
	}
	var reserved bool
	s.FSM.Read(func(st *raftfsm.State) { reserved = st.TokenReserved(use) })
	if !reserved {
		return nil, status.Error(codes.PermissionDenied, "the CI token is not reserved for the caller's key")
	}
	return use.ReservedBytes(s.cluster), nil
}

// checkToken verifies a token on this node, and returns the job that the token authorises for the given key.
func (s *Server) checkToken(ctx context.Context, token string, key []byte) (*build.StartJob, error) {
	rules, err := s.ciRules(ctx)
	if err != nil {
		return nil, err
	}
	job, rule, run, err := s.matchRule(ctx, rules, token, key)
	switch {
	case ctx.Err() != nil: // the call was cancelled, usually because enough other coordinators have answered
		return nil, status.FromContextError(ctx.Err()).Err()
	case errors.Is(err, citokens.ErrUnreachable):
		s.Log.Warn("a CI job's token cannot be checked", "error", err)
		return nil, api.IssuerError(err)
	case errors.Is(err, errPins):
		s.Log.Warn("a CI job's token cannot be checked", "error", err)
		return nil, status.Errorf(codes.Aborted, "%s cannot check the repository's id at the moment: try again", s.Name)
	case err != nil:
		return nil, status.Error(codes.PermissionDenied, err.Error())
	case rule.System != build.GitHub: // the token's audience does not name the key, so check that the token was reserved for this key
		_, err = s.checkReserved(ctx, &job.TokenUse)
	}
	var proven bool
	s.FSM.Read(func(st *raftfsm.State) { proven = st.Rules().Has(build.RuleJobsProven) })
	if err != nil || !proven {
		return job, err
	}
	// `run` holds the token's verified claims. Store them before this node signs their digest, so that the log
	// never refers to claims that were not stored.
	if job.Run, err = s.Runs.Put(ctx, run); err != nil {
		s.Log.Warn("the claims of a CI job cannot be kept", "error", err)
		return nil, status.Errorf(codes.Aborted, "%s cannot store the job's claims: try again", s.Name)
	}
	return job, nil
}

// matchRule verifies a token, and finds a rule that accepts it, whose payer is admitted, and that is pinned to no other
// repository. It then pins the rules of the token's repository.
func (s *Server) matchRule(ctx context.Context, rules []*build.CIRule, token string, key []byte) (*build.StartJob, *build.CIRule, *cirun.Run, error) {
	var firstRefusal error
	for left := slices.Clone(rules); ; {
		job, rule, run, err := s.issuers.CheckRun(ctx, s.cluster, left, token, key, s.now())
		if err != nil {
			return nil, nil, nil, cmp.Or(firstRefusal, err)
		}
		if err = s.checkPayer(rule); err == nil {
			err = s.checkPin(ctx, rule, run)
		}
		if err == nil {
			return job, rule, run, s.pinRules(ctx, rules, run)
		}
		if errors.Is(err, errPins) {
			return nil, nil, nil, err
		}
		firstRefusal = cmp.Or(firstRefusal, err)
		left = slices.DeleteFunc(left, func(r *build.CIRule) bool { return r == rule })
	}
}

// checkPayer refuses a rule whose payer the farm does not serve.
func (s *Server) checkPayer(rule *build.CIRule) (err error) {
	s.FSM.Read(func(st *raftfsm.State) {
		if st.KeyHold() != nil {
			err = errors.New(keysHeld)
		} else if st.ShutsOut(rule.Payer) {
			err = errors.New(payerNotAdmitted(st, rule.Payer))
		}
	})
	return err
}

// NoteHit records that a CI job received a result from the action cache. It ignores other accounts and isolated jobs. row is
// the result's number in a shift, or -1.
func (s *Server) NoteHit(account, of build.ID, row int) {
	var job raftfsm.Job
	s.FSM.Read(func(st *raftfsm.State) { job, _ = st.Job(account) })
	if s.Hits != nil && job.Run != (build.ID{}) && !job.Isolated {
		s.Hits.Note(job.Run, of, row)
	}
}

// Exchange checks a CI job's token and creates an account for the job. The token is never written to the log.
func (j *jobs) Exchange(ctx context.Context, in *gavelv1.ExchangeRequest) (*gavelv1.ExchangeResponse, error) {
	leave, err := j.admitKey(ctx, in.Key)
	if err != nil {
		return nil, err
	}
	defer leave()
	start, err := j.checkToken(ctx, in.Token, in.Key)
	if err != nil {
		return nil, err
	}
	ask := &gavelv1.VouchRequest{Kind: gavelv1.VouchRequest_KIND_JOB, Token: in.Token, Use: wire.Encode(&start.TokenUse)}
	if start.Vouches, err = j.gather(ctx, start.VouchBytes(j.cluster), ask); err != nil {
		return nil, err
	}
	if err := j.start(ctx, start); err != nil {
		return nil, err
	}
	var out *gavelv1.ExchangeResponse
	j.FSM.Read(func(st *raftfsm.State) {
		job, _ := st.Job(build.AccountID(in.Key))
		out = &gavelv1.ExchangeResponse{Account: st.Name(job.Account), Budget: int64(job.Budget), UntilWallMillis: job.UntilWallMillis, Isolated: job.Isolated}
	})
	j.Log.Info("a CI job has logged in", "account", out.Account, "isolated", out.Isolated)
	return out, nil
}

// start proposes the StartJob command, signed by this coordinator.
func (j *jobs) start(ctx context.Context, start *build.StartJob) (err error) {
	m := &build.Command{Version: build.Version, Type: build.TypeStartJob, Sender: j.id, Payload: wire.Encode(start)}
	rand.Read(m.Request[:])
	j.FSM.Read(func(st *raftfsm.State) { m.ValidUntilMillis = j.Clock.Now(st) + (2 * proposeTimeout).Milliseconds() })
	if m.Signature, err = j.Signer.Sign(m.SigningBytes(j.cluster)); err != nil {
		return status.Errorf(codes.Aborted, "signing a command: %v", err)
	}
	switch out, _, err := j.propose(ctx, m); {
	case err != nil || out.Code == build.Done:
		return err
	case out.Code == build.CodeQuorum || out.Code == build.CodeStale:
		return status.Error(codes.Aborted, out.Detail)
	default:
		return status.Error(codes.PermissionDenied, out.Detail)
	}
}

// vouchJob checks a token or a reservation at another coordinator's request, and returns this node's
// signature if the check passes.
func (s *Server) vouchJob(ctx context.Context, in *gavelv1.VouchRequest) (*gavelv1.VouchResponse, error) {
	var use build.TokenUse
	err := wire.Decode(in.Use, &use)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	var msg []byte
	var job *build.StartJob
	if in.Kind == gavelv1.VouchRequest_KIND_RESERVED {
		msg, err = s.checkReserved(ctx, &use)
	} else if job, err = s.checkToken(ctx, in.Token, use.Key); err == nil {
		msg = job.VouchBytes(s.cluster)
	}
	if err != nil {
		return nil, err
	}
	signature, err := s.Signer.Sign(msg)
	return &gavelv1.VouchResponse{Coordinator: idBytes(s.id), Signature: signature}, err
}

// vouchAnswer is one coordinator's signature, or the error that prevented it.
type vouchAnswer struct {
	build.Vouch
	name string
	err  error
}

// gather asks the coordinators to sign msg, and returns once the threshold number of them have signed. The
// signatures are sorted by coordinator. This node signs without a check, so the caller must have checked msg.
func (j *jobs) gather(ctx context.Context, msg []byte, ask *gavelv1.VouchRequest) ([]build.Vouch, error) {
	ctx, cancel := context.WithTimeout(ctx, jobVouchTimeout)
	defer cancel()
	peers := slices.DeleteFunc(slices.Clone(j.peers()), func(p members.Peer) bool { return j.memberKey(p.ID) == nil })
	answers := make(chan vouchAnswer, len(peers)+1)
	own, err := j.Signer.Sign(msg)
	answers <- vouchAnswer{build.Vouch{Coordinator: j.id, Signature: own}, j.Name, err}
	for _, p := range peers {
		go func() {
			r, err := p.Node.Vouch(ctx, ask)
			answers <- vouchAnswer{build.Vouch{Coordinator: p.ID, Signature: r.GetSignature()}, p.Name, err}
		}()
	}
	var t int
	j.FSM.Read(func(st *raftfsm.State) { t = st.Threshold() })
	var vouches []build.Vouch
	var reasons []string
	for range cap(answers) {
		a := <-answers
		if a.err == nil {
			a.err = wire.VerifySignature(j.memberKey(a.Coordinator), msg, a.Signature)
		}
		if a.err != nil {
			reasons = append(reasons, fmt.Sprintf("%s: %s", a.name, status.Convert(a.err).Message()))
		} else if vouches = append(vouches, a.Vouch); len(vouches) == t {
			slices.SortFunc(vouches, func(a, b build.Vouch) int { return wire.Compare32(a.Coordinator, b.Coordinator) })
			return vouches, nil
		}
	}
	return nil, status.Errorf(codes.Aborted, "%d coordinators must accept the token, but only %d did (%s)", t, len(vouches), strings.Join(reasons, "; "))
}

// memberKey returns a coordinator's public key, or nil if the coordinator is not a current member or its key is
// revoked.
func (j *jobs) memberKey(id build.ID) (key []byte) {
	j.FSM.Read(func(st *raftfsm.State) {
		if a, ok := st.Account(id); ok && st.ShareIndex(id) != 0 && !st.KeyRevoked(id) {
			key = a.Key
		}
	})
	return key
}
