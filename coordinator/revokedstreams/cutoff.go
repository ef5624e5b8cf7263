// Package revokedstreams ends the open streams of a caller who has lost access. It decides nothing itself: each check that lets
// a call in leaves a condition here, and the call lasts only while all its conditions hold. A stream sends and receives no
// further message once this coordinator has applied the change that breaks a condition.
package revokedstreams

import (
	"context"
	"slices"
	"sync"
)

// Ground is the kind of fact on which a call was let in.
type Ground int

const (
	key       Ground = iota // the key is neither revoked nor replaced
	Admission               // the farm serves the account
	Token                   // the token is not revoked
)

type condition struct {
	ground Ground
	id     [32]byte
	check  func() error
}

// conditions are those of one call.
type conditions struct {
	mu  sync.Mutex
	all []condition // only appended to
}

type contextKey struct{}

// Track returns a context that collects the conditions of one call.
func Track(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, new(conditions))
}

// Require lets the call of ctx last only while check returns nil. id is the account or the token that check is about.
// check runs for each message, so it must not wait. Require does nothing if the call is not tracked.
func Require(ctx context.Context, ground Ground, id [32]byte, check func() error) {
	c, tracked := ctx.Value(contextKey{}).(*conditions)
	if !tracked {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.ContainsFunc(c.all, func(has condition) bool { return has.ground == ground && has.id == id }) {
		c.all = append(c.all, condition{ground, id, check})
	}
}

// RequireKey returns accountOf(id), and lets the call of ctx last only while accountOf accepts that key.
func RequireKey(ctx context.Context, id [32]byte, accountOf func([32]byte) ([32]byte, error)) ([32]byte, error) {
	account, err := accountOf(id)
	if err == nil {
		Require(ctx, key, id, func() error {
			_, err := accountOf(id)
			return err
		})
	}
	return account, err
}

// Check returns the reason why the call of ctx must end, or nil.
func Check(ctx context.Context) error {
	c, tracked := ctx.Value(contextKey{}).(*conditions)
	if !tracked {
		return nil
	}
	c.mu.Lock()
	all := c.all
	c.mu.Unlock()
	for _, each := range all {
		if err := each.check(); err != nil {
			return err
		}
	}
	return nil
}
