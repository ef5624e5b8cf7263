package cas

import (
	"context"
	"time"
)

// This file marks the contexts of a farm's own maintenance, such as mirroring and indexing. A read under such a context
// does not update a blob's last use. A write under it is a copy, and gets the last-use time of its source.

// LastUses holds the last-use times that items, such as blobs, get when they are copied from another coordinator. Usually
// a time is the one that the other coordinator has recorded. The keys are those by which the coordinators identify the
// items to each other.
type LastUses map[string]time.Time

// Of returns the time at which an item was last used. For an unknown item it returns a time in 1970. That time is
// corrected later, when the coordinators compare their stores.
func (t LastUses) Of(key string) time.Time {
	if used, ok := t[key]; ok {
		return used
	}
	return time.Unix(1, 0)
}

type timesKey struct{}

// Routine returns a context that is marked as maintenance, and carries the last-use times t. t may be nil.
func Routine(ctx context.Context, t LastUses) context.Context {
	return context.WithValue(ctx, timesKey{}, t)
}

// LastUsesFrom returns the last-use times of a context, and reports whether Routine has marked the context.
func LastUsesFrom(ctx context.Context) (t LastUses, routine bool) {
	t, routine = ctx.Value(timesKey{}).(LastUses)
	return t, routine
}

// IsRoutine reports whether Routine has marked a context as maintenance.
func IsRoutine(ctx context.Context) bool {
	_, routine := LastUsesFrom(ctx)
	return routine
}
