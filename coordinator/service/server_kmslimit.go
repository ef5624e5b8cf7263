package service

import (
	"sync"
	"time"

	"google.golang.org/grpc/codes"
)

// greetings is a rate limiter for the challenges that a coordinator signs to prove its identity to clients. The
// limit applies if the signing key is in a KMS, because anybody may send a challenge, and each signature is a KMS
// call that may cost money. If the key is in a file, the *greetings is nil and sets no limit, because a local
// signature costs less than the rest of the answer.
type greetings struct {
	mu      sync.Mutex
	running int
	paid    time.Time // rate limiter: each signature moves this time forward by greetingEvery
}

// enter registers a signature, or refuses it. The caller must call `leave` once.
func (g *greetings) enter(now time.Time) (leave func(), err error) {
	if g == nil {
		return func() {}, nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.paid.Before(now) {
		g.paid = now
	}
	if g.running >= greetingsAtOnce || g.paid.Sub(now) > (greetingsInTurn-1)*greetingEvery {
		return nil, retryLaterError(codes.Unavailable, "this coordinator is busy with too many identity checks: try again, or ask another coordinator")
	}
	g.running++
	g.paid = g.paid.Add(greetingEvery)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.running--
	}, nil
}
