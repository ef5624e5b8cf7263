package api

import (
	"context"
	"errors"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// dialTCP opens a connection with TCP keepalive, so that the kernel soon notices a vanished peer even if the
// connection is idle.
func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: probeEvery, Interval: probeEvery, Count: 2}}
	return d.DialContext(ctx, "tcp", address)
}

// oneShotCredentials wraps transport credentials so that a gRPC client can connect only once. Otherwise gRPC would
// reconnect automatically, and nobody would check the new server's identity.
type oneShotCredentials struct {
	credentials.TransportCredentials
	used *atomic.Pointer[net.Conn]
}

func onlyOnce(c credentials.TransportCredentials) oneShotCredentials {
	return oneShotCredentials{c, new(atomic.Pointer[net.Conn])}
}

func (o oneShotCredentials) cut() {
	if c := o.used.Load(); c != nil {
		_ = (*c).Close() // the connection may already be broken
	}
}

var errBroken = errors.New("the connection broke and is being replaced")

// dial wraps `open` in a dialer that fails after the first connection.
func (o oneShotCredentials) dial(open func(context.Context, string) (net.Conn, error)) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		if o.used.Load() != nil {
			return nil, errBroken
		}
		return open(ctx, address)
	}
}

// ClientHandshake implements credentials.TransportCredentials, and refuses every connection but the first. gRPC calls
// it for each new connection, including connections through a proxy.
func (o oneShotCredentials) ClientHandshake(ctx context.Context, authority string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if !o.used.CompareAndSwap(nil, &c) {
		return nil, nil, errBroken
	}
	return o.TransportCredentials.ClientHandshake(ctx, authority, c)
}

func (o oneShotCredentials) Clone() credentials.TransportCredentials {
	return oneShotCredentials{o.TransportCredentials.Clone(), o.used}
}
