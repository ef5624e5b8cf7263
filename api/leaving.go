package api

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

// unfitPrefix begins the message of Unfit.
const unfitPrefix = "this coordinator serves no clients now: "

// Unfit returns the status with which a coordinator turns a client away, so that it goes to another.
func Unfit(why string) error { return status.Error(codes.Unavailable, unfitPrefix+why) }

func isUnfit(err error) bool { return strings.HasPrefix(status.Convert(err).Message(), unfitPrefix) }

// leaving is a stream that moves its client on to another coordinator if this one cannot serve
// it. Only the caller can repeat a stream, and it would come to the same coordinator again.
type leaving struct {
	grpc.ClientStream
	ctx  context.Context
	from *failover
	conn *grpc.ClientConn
}

func (l leaving) RecvMsg(m any) error {
	err := l.ClientStream.RecvMsg(m)
	if retryable(err) && l.conn.GetState() == connectivity.Ready {
		l.from.mu.Lock()
		at := slices.IndexFunc(l.from.conns, func(c *link) bool { return c != nil && c.ClientConn == l.conn })
		l.from.mu.Unlock()
		if at >= 0 && l.from.known() > 1 {
			_, _, _, _ = l.from.pick(l.ctx, "", map[int]bool{at: true}, infoTimeout) // if no other answers, this one stays
		}
	}
	return err
}
