package service

import (
	"context"
	"sync/atomic"

	"gavel/api"
	"gavel/raftfsm/build"
)

type callerKey struct{}

// loggedKey is the context key of an *atomic.Pointer[build.Build]. That pointer caches the last build that findLogged
// read.
type loggedKey struct{}

// As returns a context for in-process calls on behalf of a key. The argument `key` is the AccountID of that key.
// Authenticate the key's holder before you call As. Every call still looks up the key's account, so a revoked key
// is refused. The zero id stands for a reader without an account.
func As(ctx context.Context, key build.ID) context.Context {
	ctx = context.WithValue(ctx, loggedKey{}, new(atomic.Pointer[build.Build]))
	return context.WithValue(ctx, callerKey{}, key)
}

// CallerKey returns the AccountID of the key that makes a call.
func (s *Server) CallerKey(ctx context.Context) (build.ID, error) {
	if key, ok := ctx.Value(callerKey{}).(build.ID); ok {
		return key, nil
	}
	return api.Authenticate(ctx, s.cluster, api.AudienceFarm, s.now())
}
