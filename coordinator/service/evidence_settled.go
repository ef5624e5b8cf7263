package service

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/coordinator/logpublisher"
	"gavel/raftfsm/build"
)

// logIndex is the optional interface of an Evidence that can list settled builds. All its data is public, so its
// methods do not check the caller.
type logIndex interface {
	Settled(before uint64, limit int) ([]*build.Transcript, uint64, error)
	SettledBuild(id build.ID) (*build.Transcript, error)
	SettledIDs(digits string, limit int) ([]build.ID, error)
	Covered(id build.ID) (*logpublisher.Place, error)
}

var _ logIndex = (*logpublisher.Publisher)(nil)

// Settled returns up to `limit` builds from the transparency log, newest first. The argument `before` is a cursor: 0
// for the first page, and otherwise the value `older` that the previous call returned. logpublisher.Publisher.Settled has
// the details.
func (s *Server) Settled(before uint64, limit int) (page []*build.Transcript, older uint64, err error) {
	if index, ok := s.Evidence.(logIndex); ok {
		page, older, err = index.Settled(before, limit)
	}
	return page, older, s.logFailure(err)
}

// SettledBuild returns the transcript of a build, or nil if the log does not have it.
func (s *Server) SettledBuild(id build.ID) (t *build.Transcript, err error) {
	if index, ok := s.Evidence.(logIndex); ok {
		t, err = index.SettledBuild(id)
	}
	return t, s.logFailure(err)
}

// SettledIDs returns at most `limit` ids of logged builds. Each id begins with these lower-case hex digits.
func (s *Server) SettledIDs(digits string, limit int) (ids []build.ID, err error) {
	if index, ok := s.Evidence.(logIndex); ok {
		ids, err = index.SettledIDs(digits, limit)
	}
	return ids, s.logFailure(err)
}

// Covered returns where a build is in the log, or nil if no published checkpoint covers it.
func (s *Server) Covered(id build.ID) (at *logpublisher.Place, err error) {
	if index, ok := s.Evidence.(logIndex); ok {
		at, err = index.Covered(id)
	}
	return at, s.logFailure(err)
}

// findLogged returns a build from the log, or nil. The log is needed because a coordinator that was offline for a
// long time has the whole log, but lacks some builds in its archive. A web page makes several calls about one
// build, so a context from As caches the last build. That is safe because a transcript never changes.
func (s *Server) findLogged(ctx context.Context, id build.ID) *build.Build {
	last, keeps := ctx.Value(loggedKey{}).(*atomic.Pointer[build.Build])
	if keeps {
		if b := last.Load(); b != nil && b.ID == id {
			return b.Clone()
		}
	}
	t, err := s.SettledBuild(id)
	if err != nil || t == nil {
		return nil // a peer may have the build
	}
	if keeps {
		last.Store(t.Build.Clone())
	}
	return &t.Build
}

// logFailure logs an error from reading the log, and returns a generic error
// for the caller. The real error contains local paths.
func (s *Server) logFailure(err error) error {
	if err == nil {
		return nil
	}
	s.Log.Warn("the log cannot be read", "error", err)
	return status.Error(codes.Unavailable, "the log cannot be read at the moment")
}
