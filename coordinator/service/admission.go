package service

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/revokedstreams"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A private farm serves only its members and customers; raftfsm.State.Admission says who they are. Keys, tokens, web
// logins and CI jobs are all checked by RequireAdmission. A method is closed to strangers unless a list here opens it.

// entryMethods are the gRPC methods that a key may call before a private farm has admitted it. A newcomer needs them to
// join.
var entryMethods = map[string]bool{
	gavelv1.Farm_Self_FullMethodName:          true,
	gavelv1.Farm_Send_FullMethodName:          true, // checkStranger says which commands
	gavelv1.Farm_Work_FullMethodName:          true, // tells a key only its own tasks, and a removed worker that it is out
	gavelv1.Jobs_Reserved_FullMethodName:      true,
	gavelv1.Jobs_Exchange_FullMethodName:      true,
	gavelv1.Membership_Welcome_FullMethodName: true,
}

// logMethods are the gRPC methods that reveal only facts that are in the transparency log, or will be once the running
// builds end. A key that is not admitted may call them while that log is public.
var logMethods = map[string]bool{
	gavelv1.Farm_Accounts_FullMethodName:     true,
	gavelv1.Farm_GetBuild_FullMethodName:     true,
	gavelv1.Farm_Keys_FullMethodName:         true,
	gavelv1.Farm_ListBuilds_FullMethodName:   true,
	gavelv1.Farm_Pools_FullMethodName:        true,
	gavelv1.Farm_WatchBuild_FullMethodName:   true,
	gavelv1.Farm_Workers_FullMethodName:      true,
	gavelv1.History_Published_FullMethodName: true,
	gavelv1.Lineage_Evidence_FullMethodName:  true,
	gavelv1.Lineage_Producers_FullMethodName: true,
}

// LogIsPublic reports whether everybody may read the entries of the transparency log. A private farm shows them only to
// its members, until the admin publishes them.
func (s *Server) LogIsPublic() (public bool) {
	s.FSM.Read(func(st *raftfsm.State) { public = s.PublicLog || st.ServesCustomers() })
	return public
}

// admitToMethod refuses a caller that a private farm has not admitted, unless the call's gRPC method is open to such
// callers.
func (s *Server) admitToMethod(ctx context.Context, account build.ID) error {
	method, _ := grpc.Method(ctx)
	if entryMethods[method] || logMethods[method] && s.PublicLog && !s.holds(account) { // a held key would get its account's view
		return nil
	}
	return s.RequireAdmission(ctx, account)
}

// RequireAdmission returns PermissionDenied if the farm is private and has not admitted the account. The code is not
// Unauthenticated, because a proxy takes that code to mean a revoked key. The admin may have just admitted the account
// at another coordinator, so this coordinator catches up before it refuses. A stream that has passed this check ends when
// the account is dropped.
func (s *Server) RequireAdmission(ctx context.Context, account build.ID) error {
	if err := s.awaitAdmission(ctx, account); err != nil {
		return err
	}
	revokedstreams.Require(ctx, revokedstreams.Admission, account, func() error { return s.refuseStranger(account) })
	return nil
}

// awaitAdmission is like refuseStranger, but catches up with the leader before it refuses.
func (s *Server) awaitAdmission(ctx context.Context, account build.ID) error {
	if !s.shutsOut(account) {
		return nil
	}
	leave, err := s.enter(s.pending, account)
	if err != nil {
		return err
	}
	defer leave()
	if err := s.FollowLeader(ctx); err != nil {
		return err
	}
	return s.refuseStranger(account)
}

func (s *Server) refuseStranger(account build.ID) (err error) {
	s.FSM.Read(func(st *raftfsm.State) {
		if st.Holds(account) {
			err = status.Error(codes.PermissionDenied, keysHeld)
		} else if st.ShutsOut(account) {
			err = status.Error(codes.PermissionDenied, notAdmitted(st, account))
		}
	})
	return err
}

func (s *Server) shutsOut(account build.ID) (out bool) {
	s.FSM.Read(func(st *raftfsm.State) { out = st.ShutsOut(account) || st.Holds(account) })
	return out
}

// notAdmitted returns the refusal for an account that is not admitted. It gives the reason, and says whom to ask.
func notAdmitted(st *raftfsm.State, account build.ID) string {
	const askAdmin = "this farm is private, and %s is not admitted: ask the farm's admin to run gavel account admit OPERATOR --add %s"
	if job, isJob := st.Job(account); isJob {
		return payerNotAdmitted(st, job.Payer)
	}
	if a, opened := st.Account(account); opened {
		return fmt.Sprintf(askAdmin, "the account "+a.Name, a.Name)
	}
	return fmt.Sprintf(askAdmin, "your key", "YOUR-KEY.pub")
}

func payerNotAdmitted(st *raftfsm.State, payer build.ID) string {
	return fmt.Sprintf("this farm is private, and %s, who pays for this CI job, is not admitted: the farm's admin must admit that account, or give the rule another payer (gavel ci add)", st.Name(payer))
}
