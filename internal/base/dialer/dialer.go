// Package dialer lets a context say how its clients connect to a farm. A simulation can then run whole commands of
// gavel on its own network. The program itself never sets a dialer.
package dialer

import (
	"context"
	"net"
)

// Func opens a connection to HOST:PORT.
type Func = func(ctx context.Context, address string) (net.Conn, error)

type key struct{}

// With returns a context whose clients connect with dial.
func With(ctx context.Context, dial Func) context.Context { return context.WithValue(ctx, key{}, dial) }

// Of returns the dialer of a context, or nil if its clients use this machine's network.
func Of(ctx context.Context) Func {
	dial, _ := ctx.Value(key{}).(Func)
	return dial
}
