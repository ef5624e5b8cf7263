// Package retry provides pauses between retries or polls. It never decides whether to retry, because only the caller
// knows which errors are temporary. Every pause ends when its context is done.
package retry

import (
	"context"
	"time"
)

// Pause waits for d. It returns false if ctx has ended, and does so at once.
func Pause(ctx context.Context, d time.Duration) bool { return PauseOr(ctx, d, nil) }

// PauseOr is a Pause that also ends when wake delivers or is closed.
func PauseOr(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Wake sends a token on wake, which must have a buffer of one, without blocking. The token ends the current or the next
// wait on that channel, such as a PauseOr.
func Wake(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Backoff is a series of pauses that double from First up to Most. A copy of a Backoff advances independently of the
// original.
type Backoff struct {
	First, Most time.Duration
	last        time.Duration
}

// Next returns the length of the next pause and counts it as made, for a caller that waits in its own way.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.First), b.Most)
	return b.last
}

// Pause makes the next pause. It returns false if ctx has ended.
func (b *Backoff) Pause(ctx context.Context) bool { return Pause(ctx, b.Next()) }

// Reset makes the next pause the first again.
func (b *Backoff) Reset() { b.last = 0 }
