package service

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A builder encrypts its log to the key that its assignment names. That is buildlog.Team while the requester's team
// shares its logs, so workers and requesters of every release take part. A colleague gets only such chunks.

// sharesLogs reports whether an account's team may currently read the logs of the account's builds in a pool.
func sharesLogs(st *raftfsm.State, account build.ID, pool string) bool {
	return isPrivate(st, pool) && st.Teammate(account, "").Logs
}

// logKeyOf returns the key to which the builder of b encrypts its log.
func logKeyOf(st *raftfsm.State, b *build.Build) build.ID {
	if b.Rules.Has(build.RuleTeamLogs) && sharesLogs(st, b.Requester, b.Terms.Pool) {
		return buildlog.TeamKey().Public()
	}
	return b.Terms.LogKey
}

// SharesLogs reports whether an account's team may read the logs of the account's builds in a pool. An empty pool name
// means the default pool.
func (s *Server) SharesLogs(account build.ID, pool string) (shared bool) {
	s.FSM.Read(func(st *raftfsm.State) {
		if pool == "" {
			pool = poolsInOrder(st)[0].Name
		}
		shared = sharesLogs(st, account, pool)
	})
	return shared
}

// Sharing implements gavelv1.InvocationsServer.
func (s invocations) Sharing(ctx context.Context, in *gavelv1.SharingRequest) (*gavelv1.SharingResponse, error) {
	caller, leave, err := s.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if !s.Known(caller) {
		return nil, status.Error(codes.PermissionDenied, "your key has no account in this farm, so it is in no team")
	}
	return &gavelv1.SharingResponse{Shared: s.SharesLogs(caller, in.Pool)}, nil
}

// isTeammateOf reports whether a reader is a teammate that may see an account's builds. If the account is or was a CI
// job, rule is the CI rule that admitted it. A reader that is an isolated job never qualifies, because it runs outside
// code.
func isTeammateOf(st *raftfsm.State, reader raftfsm.Teammate, account build.ID, rule string) bool {
	return !reader.Isolated && reader.Reads(st.Teammate(account, rule))
}

// LogAccess says whether a reader may read another account's logs. The zero value gives no access.
type LogAccess struct {
	Shared bool
	// Advice tells a teammate which command the admin must run to share the team's logs. It is empty if they are already
	// shared.
	Advice string
}

// AccessTo returns a reader's access to another account's logs in private pools. If that account is or was a CI job,
// rule is the CI rule that admitted it.
func (s *Server) AccessTo(reader, account build.ID, rule string) (a LogAccess) {
	s.FSM.Read(func(st *raftfsm.State) {
		m := st.Teammate(reader, "")
		if m.Customer || !isTeammateOf(st, m, account, rule) {
			return
		}
		if a.Shared = m.Logs; a.Shared {
			return
		}
		command := fmt.Sprintf("gavel team logs %s shared", m.Team)
		if !st.Rules().Has(build.RuleTeamLogs) {
			command = "gavel cluster rules newest, and then " + command
		}
		a.Advice = "The admin can share the team's logs: " + command
	})
	return a
}

// AccessToBuild returns a reader's access to the logs of another account's build.
func (s *Server) AccessToBuild(ctx context.Context, reader build.ID, b *build.Build) (LogAccess, error) {
	var possible bool
	s.FSM.Read(func(st *raftfsm.State) { possible = isPrivate(st, b.Terms.Pool) && st.Teammate(reader, "").Team != "" })
	if !possible {
		return LogAccess{}, nil
	}
	var rule string
	if run, err := s.Runs.Get(ctx, b.Job); run != nil { // it outlasts the job's account
		rule = run.Rule
	} else if err != nil && !errors.Is(err, cas.ErrNotFound) {
		return LogAccess{}, status.Errorf(codes.Unavailable, "%s cannot read the record of this build's CI job", s.Name)
	}
	return s.AccessTo(reader, b.Requester, rule), nil
}

type sendChunk = func(*gavelv1.LogChunk) error

// openShared decrypts a log chunk with the team key. shared is false if the chunk is encrypted to a different key.
func openShared(b *build.Build, c *gavelv1.LogChunk) (text []byte, shared bool) {
	text, err := seal.OpenLog(buildlog.TeamKey(), b.ID, build.ID(c.Lease), c.Offset, c.Data)
	return text, err == nil
}

// logSender decides whether a caller may read b's log. It returns the function that sends each chunk to the caller, or
// a PermissionDenied error. team is ReadLogRequest.Team, and says that the caller can decrypt chunks with the team key.
func (s *Server) logSender(ctx context.Context, caller build.ID, b *build.Build, team bool, send sendChunk) (sendChunk, error) {
	switch {
	case caller == b.Requester && (team || !b.Rules.Has(build.RuleTeamLogs)):
		return send, nil
	case caller == b.Requester:
		return func(c *gavelv1.LogChunk) (err error) { // this caller knows only the key in its terms
			if text, shared := openShared(b, c); shared {
				if c.Data, err = seal.Log(b.Terms.LogKey, b.ID, build.ID(c.Lease), c.Offset, text); err != nil {
					return status.Errorf(codes.FailedPrecondition, "the build's log key cannot be used: %v", err)
				}
			}
			return send(c)
		}, nil
	}
	allowed := func() error {
		switch a, err := s.AccessToBuild(ctx, caller, b); {
		case err != nil, a.Shared && team:
			return err
		case a.Advice != "":
			return status.Error(codes.PermissionDenied, "only the build's requester may read its log. "+a.Advice)
		}
		return status.Error(codes.PermissionDenied, "only the build's requester may read its log")
	}
	return func(c *gavelv1.LogChunk) error {
		if _, shared := openShared(b, c); !shared {
			return status.Error(codes.PermissionDenied, "only the build's requester may read this log, because its team did not share logs when it was written")
		}
		if err := allowed(); err != nil { // the admin may end the access while a log is followed
			return err
		}
		return send(c)
	}, allowed()
}
