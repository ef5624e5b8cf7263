package service

import (
	"context"
	"sync/atomic"

	"gavel/api"
	"gavel/raftfsm/build"
)

type callerKey struct{}

// loggedKey names the *atomic.Pointer[build.Build] that holds what findLogged has read last for a context.
type loggedKey struct{}

// As returns a context for calls from inside this process on behalf of a key, which is named by its
// AccountID. The caller has checked who holds the key. Every call still looks up the key's account, so
// a revoked key is refused. The zero id stands for a reader without an account.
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
