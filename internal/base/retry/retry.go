// Package retry pauses between two tries, or two looks at something. It never decides whether
// to try again: each caller knows which of its errors pass. Every pause ends with its context.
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

// Wake ends the present or the next wait, such as a PauseOr, on a channel with room for one token. It never waits.
func Wake(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Backoff is a series of pauses that double from First up to Most. A copy goes on by itself.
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
