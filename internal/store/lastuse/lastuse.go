// Package lastuse marks the contexts of a farm's own routine work, such as mirroring and indexing. What a store reads
// under such a context is not a use. What it writes is a copy, which takes the last use of its source.
package lastuse

import (
	"context"
	"time"
)

// Times has the last uses of some items at their source, by the keys of the mirror.
type Times map[string]time.Time

// Of returns the last use of an item. An unknown one is long ago, until a comparison of the mirrors corrects it.
func (t Times) Of(key string) time.Time {
	if used, ok := t[key]; ok {
		return used
	}
	return time.Unix(1, 0)
}

type timesKey struct{}

// Routine returns the context for routine work. t may be nil.
func Routine(ctx context.Context, t Times) context.Context {
	return context.WithValue(ctx, timesKey{}, t)
}

// From reports whether a context is of routine work, and returns its times.
func From(ctx context.Context) (t Times, routine bool) {
	t, routine = ctx.Value(timesKey{}).(Times)
	return t, routine
}

// IsRoutine reports whether a context is of routine work.
func IsRoutine(ctx context.Context) bool {
	_, routine := From(ctx)
	return routine
}
