package service

import (
	"context"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/raftfsm/build"
)

// callLimiter limits the number of concurrent calls, per account and in total.
type callLimiter struct {
	what           string
	each, everyone int

	mu    sync.Mutex
	total int
	by    map[[32]byte]int
}

func newCallLimiter(what string, each, everyone int) *callLimiter {
	return &callLimiter{what: what, each: each, everyone: everyone, by: make(map[[32]byte]int)}
}

// gatePause is how long a refused caller should wait before it retries.
const gatePause = time.Second

// retryLaterError returns a gRPC error with a RetryInfo detail, which tells gRPC clients when to retry.
func retryLaterError(code codes.Code, format string, args ...any) error {
	s, err := status.Newf(code, format, args...).WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(gatePause)})
	if err != nil {
		return status.Errorf(code, format, args...)
	}
	return s.Err()
}

// enter registers a call, or refuses it. The caller must call `leave` once.
func (g *callLimiter) enter(account [32]byte) (leave func(), err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.by[account] >= g.each {
		return nil, retryLaterError(codes.ResourceExhausted, "this account has reached its limit of %d concurrent %s; wait until some have ended", g.each, g.what)
	}
	if g.total >= g.everyone {
		return nil, retryLaterError(codes.Aborted, "this coordinator has reached its limit of %d concurrent %s; try another coordinator, or try again later", g.everyone, g.what)
	}
	g.total++
	g.by[account]++
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.total--
		if g.by[account]--; g.by[account] == 0 {
			delete(g.by, account)
		}
	}, nil
}

// enter counts a call against the limits of g, or refuses it. Normally each account has a limit of its own. But anyone
// can make new keys, so all callers without an account share one limit. So do callers that a private farm has not
// admitted. These callers can block each other, but cannot block requesters or workers.
func (s *Server) enter(g *callLimiter, caller [32]byte) (leave func(), err error) {
	if !s.Known(caller) || s.shutsOut(caller) {
		caller = [32]byte{}
	}
	return g.enter(caller)
}

// admit authenticates a call and counts it against g's limits. It returns the caller, and a function to call when
// the call ends.
func (s *Server) admit(ctx context.Context, g *callLimiter) (caller build.ID, leave func(), err error) {
	if caller, err = s.Caller(ctx); err == nil {
		leave, err = s.enter(g, caller)
	}
	return caller, leave, err
}

// Admit authenticates a long-running call and counts it against the stream limits. It returns the caller, and a
// function to call when the call ends.
func (s *Server) Admit(ctx context.Context) (caller build.ID, leave func(), err error) {
	return s.admit(ctx, s.streams)
}

// admitForBuild is like admit, and also looks up the build whose id is `of`. Do not call `leave` after an
// error.
func (s *Server) admitForBuild(ctx context.Context, g *callLimiter, of []byte) (caller build.ID, b *build.Build, leave func(), err error) {
	if caller, err = s.Caller(ctx); err != nil {
		return caller, nil, nil, err
	}
	id, err := id32("build", of)
	if err != nil {
		return caller, nil, nil, err
	}
	if leave, err = s.enter(g, caller); err != nil {
		return caller, nil, nil, err
	}
	if b, err = s.find(ctx, id); err != nil {
		leave()
		return caller, nil, nil, err
	}
	return caller, b, leave, nil
}
