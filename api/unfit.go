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

// unfitPrefix is the prefix of Unfit's error message.
const unfitPrefix = "this coordinator serves no clients now: "

// Unfit returns the gRPC error that a coordinator sends when it cannot serve clients for now. A client that gets
// this error tries another coordinator.
func Unfit(why string) error { return status.Error(codes.Unavailable, unfitPrefix+why) }

func isUnfit(err error) bool { return strings.HasPrefix(status.Convert(err).Message(), unfitPrefix) }

// failoverStream is a stream that switches the client to another coordinator if the current one ends the stream with
// a retryable error but stays connected. Without the switch, the caller's retry would reach the same coordinator.
type failoverStream struct {
	grpc.ClientStream
	ctx  context.Context
	from *failover
	conn *grpc.ClientConn
}

func (l failoverStream) RecvMsg(m any) error {
	err := l.ClientStream.RecvMsg(m)
	l.from.renewTokenAfter(err)
	if retryable(err) && l.conn.GetState() == connectivity.Ready {
		l.from.mu.Lock()
		at := slices.IndexFunc(l.from.conns, func(c *link) bool { return c.owns(l.conn) })
		l.from.mu.Unlock()
		if at >= 0 && l.from.known() > 1 {
			_, _, _, _ = l.from.pick(l.ctx, "", map[int]bool{at: true}, infoTimeout) // if no other coordinator answers, keep this one
		}
	}
	return err
}
