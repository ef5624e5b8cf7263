package api

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"gavel/cas"
)

// leaving is a stream that moves its client on to another coordinator if the store of this one
// fails. Only the caller can repeat a stream, and it would come to the same coordinator again.
type leaving struct {
	grpc.ClientStream
	ctx  context.Context
	from *failover
	conn *grpc.ClientConn
}

func (l leaving) RecvMsg(m any) error {
	err := l.ClientStream.RecvMsg(m)
	if cas.StoreFailed(err) {
		l.from.mu.Lock()
		at := slices.IndexFunc(l.from.conns, func(c *link) bool { return c != nil && c.ClientConn == l.conn })
		l.from.mu.Unlock()
		if at >= 0 && l.from.known() > 1 {
			_, _, _, _ = l.from.pick(l.ctx, "", map[int]bool{at: true}, infoTimeout) // if no other answers, this one stays
		}
	}
	return err
}
