package cas

import "context"

// This file has the hints with which a caller saves a replicated store calls between its machines.

type (
	ownCopyKey struct{}
	arrivedKey struct{}
)

// OwnCopy returns a context in which a replicated store may count a blob as stored because this machine has synced it,
// without asking the other machines. It is for a caller who speaks only for this machine, and whose answer is counted
// with those of the others.
func OwnCopy(ctx context.Context) context.Context { return context.WithValue(ctx, ownCopyKey{}, true) }

// IsOwnCopy reports whether OwnCopy has marked a context.
func IsOwnCopy(ctx context.Context) bool { return ctx.Value(ownCopyKey{}) != nil }

// Arrived returns a context that says that the caller has the whole content of these blobs, and is about to store it. A
// replicated store may then report one of them as missing because this machine lacks it, and may hold back their grants
// until the content follows.
func Arrived(ctx context.Context, ds ...Digest) context.Context {
	return context.WithValue(ctx, arrivedKey{}, ds)
}

// ArrivedIn returns the blobs that Arrived has named in a context.
func ArrivedIn(ctx context.Context) []Digest {
	ds, _ := ctx.Value(arrivedKey{}).([]Digest)
	return ds
}
