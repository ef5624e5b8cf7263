package api

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// dialTCP opens a connection that the kernel ends soon after the other machine has vanished, even
// if nothing is sent over it.
func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: probeEvery, Interval: probeEvery, Count: 2}}
	return d.DialContext(ctx, "tcp", address)
}

// once lets a gRPC connection reach a server only once. gRPC would connect again by itself after a
// break, to a server that has not shown who it is.
type once struct {
	credentials.TransportCredentials
	used *atomic.Pointer[net.Conn]
}

func onlyOnce(c credentials.TransportCredentials) once { return once{c, new(atomic.Pointer[net.Conn])} }

// cut breaks the connection.
func (o once) cut() {
	if c := o.used.Load(); c != nil {
		_ = (*c).Close() // it may have broken before
	}
}

var errBroken = errors.New("the connection broke, and another one takes its place")

// dial returns a dialer that opens nothing any more after that.
func (o once) dial(open func(context.Context, string) (net.Conn, error)) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		if o.used.Load() != nil {
			return nil, errBroken
		}
		return open(ctx, address)
	}
}

// ClientHandshake implements credentials.TransportCredentials. gRPC calls it for each connection that
// it has opened, also through a proxy.
func (o once) ClientHandshake(ctx context.Context, authority string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if !o.used.CompareAndSwap(nil, &c) {
		return nil, nil, errBroken
	}
	return o.TransportCredentials.ClientHandshake(ctx, authority, c)
}

// Clone implements credentials.TransportCredentials.
func (o once) Clone() credentials.TransportCredentials {
	return once{o.TransportCredentials.Clone(), o.used}
}

// proxied reports whether the environment names a proxy for an endpoint. gRPC then connects
// through it.
func proxied(endpoint string) bool {
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: endpoint}})
	return proxy != nil || err != nil
}
