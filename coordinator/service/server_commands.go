package service

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/consensus"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Send proposes one signed command and returns its signed outcome. Commands that this
// coordinator can refuse by itself never reach Raft, and their receipt has index 0.
func (s *Server) Send(ctx context.Context, in *gavelv1.SendRequest) (*gavelv1.Receipt, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	var m build.Command
	if len(in.Command) > maxCommandBytes {
		return nil, status.Errorf(codes.InvalidArgument, "the command has %d bytes, at most %d are allowed", len(in.Command), maxCommandBytes)
	}
	if err := wire.Decode(in.Command, &m); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if m.Sender != caller {
		return nil, status.Error(codes.PermissionDenied, "the command's sender is not the account that made this call")
	}
	leave, err := s.enterFor(&m)
	if err != nil {
		return nil, err
	}
	defer leave()
	outcome, index, err := s.checkAndPropose(ctx, &m, api.PurposeOf(in.Purpose))
	if err != nil {
		return nil, err
	}
	receipt, err := api.NewReceipt(s.cluster, s.Signer, in.Command, index, outcome)
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	return receipt, nil
}

// checkAndPropose returns a command's outcome and its Raft index. The index is 0 if the command was not proposed.
func (s *Server) checkAndPropose(ctx context.Context, m *build.Command, purpose api.Purpose) (build.Outcome, uint64, error) {
	if out := s.precheck(m); out.Code != build.Done {
		return out, 0, nil
	}
	out, admitted, err := s.checkAdmission(ctx, m)
	if err != nil || !admitted {
		return out, 0, err
	}
	switch m.Type {
	case build.TypeSubmit, build.TypeSubmitFor:
		out, err = s.checkSubmission(ctx, m)
	case build.TypeChallenge:
		out, err = s.checkChallenge(ctx, m)
	case build.TypeAdmit:
		s.markMembersImages(ctx, m)
	}
	if err != nil || out.Code != build.Done {
		return out, 0, err
	}
	out, index, err := s.proposeWithPurpose(ctx, m, purpose)
	if err == nil && m.Type == build.TypeCIRule && out.Code == build.Done {
		s.unpinRemoved(ctx, m, out.Subject)
	}
	if err == nil && m.Type == build.TypeSubmit && out.Code == build.Done {
		// Another CI job's build may have entered the cache since the check.
		if err := s.shareResult(ctx, m.Sender, out.Subject); err != nil {
			return out, index, status.Errorf(codes.Unavailable, "%s cannot share the cached result at the moment: try again", s.Name)
		}
	}
	return out, index, err
}

// enterFor counts a command against its sender's limit of concurrent calls. There is one exception: a submission or cancellation that
// a coordinator sends for a client with a token counts against the token's standing order. Otherwise one such client could use up the
// coordinator's limit and block the others.
func (s *Server) enterFor(m *build.Command) (leave func(), err error) {
	var by build.ID
	s.FSM.Read(func(st *raftfsm.State) {
		by = st.OnBehalf(m)
		var p build.Cancel
		if m.Type == build.TypeCancel && st.ShareIndex(m.Sender) != 0 && wire.Decode(m.Payload, &p) == nil {
			if b, ok := st.Build(p.Build); ok && b.Order != (build.ID{}) {
				by = b.Order
			}
		}
	})
	if by != m.Sender {
		return s.pending.enter(by)
	}
	return s.enter(s.pending, by)
}

// maxLag is the extra time allowed when a command is checked for expiring too far in the future. The sender has
// computed the expiry from another node's farm time, and this node may lag behind that node by up to maxLag.
const maxLag = time.Hour

// precheck refuses a malformed, expired or wrongly signed command, so that it never reaches the Raft log. Apply would refuse it too.
func (s *Server) precheck(m *build.Command) build.Outcome {
	if m.Version != build.Version || !m.Type.Signed() || m.Type == build.TypeRecover { // a recovery command is never sent: it is written to disk while the node is stopped
		return build.Refuse(build.CodeMalformed, "participants may not send a command of type %s with version %d", m.Type, m.Version)
	}
	var now int64
	var key []byte
	var ahead, out build.Outcome
	s.FSM.Read(func(st *raftfsm.State) {
		now = s.Clock.Now(st)
		ahead = st.CheckAhead(m, now+maxLag.Milliseconds())
		key, out = st.SenderKey(m)
	})
	if m.ValidUntilMillis < now {
		return build.Refuse(build.CodeStale, "the command expired %d ms ago, at farm time %d", now-m.ValidUntilMillis, m.ValidUntilMillis)
	}
	if ahead.Code != build.Done {
		return ahead
	}
	if out.Code != build.Done {
		return out
	}
	if err := s.FSM.VerifySignature(key, m.SigningBytes(s.cluster), m.Signature); err != nil {
		return build.Refuse(build.CodeBadSignature, "%v", err)
	}
	return build.Outcome{}
}

// propose proposes a command and retries during elections, which is safe because the request id stays
// the same. If m is nil, propose waits until this node has applied all entries committed before the
// call. Errors are gRPC statuses. Aborted means that the caller should try again.
func (s *Server) propose(ctx context.Context, m *build.Command) (build.Outcome, uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	for {
		var commands []build.Command // stays empty if m is nil: an empty proposal only waits for earlier entries
		if m != nil {
			commands = []build.Command{*m}
		}
		outcomes, index, err := s.Consensus.Propose(ctx, commands)
		switch {
		case err == nil && m == nil:
			return build.Outcome{}, index, nil
		case err == nil:
			return outcomes[0], index, nil
		case errors.Is(err, consensus.ErrRefused):
			return build.Outcome{}, 0, status.Error(codes.InvalidArgument, err.Error())
		}
		if !retry.Pause(ctx, proposePause) {
			return build.Outcome{}, 0, status.Errorf(codes.Aborted, "the coordinators did not confirm the command in time (%v): send it again", err)
		}
	}
}
