package api

import (
	"context"
	"errors"
	"net"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/base/webproxy"
)

// proxyError says that an HTTP proxy could not connect to a coordinator. It has the retryable code Unavailable,
// because the cause may be only that the coordinator is restarting.
type proxyError struct {
	text string // describes the failures of all coordinators that were tried
	one  *webproxy.Error
}

func (e proxyError) Error() string              { return e.text }
func (e proxyError) Unwrap() error              { return e.one }
func (e proxyError) GRPCStatus() *status.Status { return status.New(codes.Unavailable, e.text) }

var errProxySilent = errors.New("it does not answer")

// dialerFor returns the dialer for an endpoint. The dialer uses the HTTP proxy that the environment sets, if any. It stores the
// proxy's error in l.noTunnel, because gRPC keeps only the error's text.
func (l *link) dialerFor(endpoint string) func(context.Context, string) (net.Conn, error) {
	proxy := webproxy.For(endpoint)
	if proxy == nil {
		return dialTCP
	}
	failed := func(err error) *webproxy.Error { return &webproxy.Error{Proxy: proxy, Address: endpoint, Err: err} }
	l.noTunnel.Store(failed(errProxySilent))
	return func(ctx context.Context, address string) (net.Conn, error) {
		c, err := webproxy.Tunnel(ctx, proxy, address, dialTCP)
		if err == nil {
			l.noTunnel.Store(nil)
			return c, nil
		}
		if ctx.Err() != nil {
			err = errProxySilent
		}
		l.noTunnel.Store(failed(err))
		return nil, failed(err)
	}
}

// everReached reports whether a coordinator has ever answered.
func (f *failover) everReached() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.conns, func(l *link) bool { return l != nil })
}
