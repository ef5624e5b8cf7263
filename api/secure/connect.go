package secure

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
)

// Caller connects to other coordinators without gRPC.
type Caller struct {
	// Protocol is the application protocol of the connections.
	Protocol Protocol
	// Certificate is the TLS certificate that the caller presents.
	Certificate *tls.Certificate
	// Open opens a TCP connection to a HOST:PORT.
	Open func(ctx context.Context, address string) (net.Conn, error)
}

// Connect connects to a coordinator: in plain text if its address is a loopback address, and over TLS otherwise. If the
// server does not support TLS and `plain` is not nil, Connect calls plain and then connects in plain text.
func (c *Caller) Connect(ctx context.Context, address string, accept Accept, plain func()) (net.Conn, error) {
	raw, err := c.Open(ctx, address)
	if err != nil || Loopback(address) {
		return raw, err
	}
	conn := tls.Client(raw, clientConfig(c.Protocol, c.Certificate, accept))
	err = conn.HandshakeContext(ctx)
	if err == nil {
		return conn, nil
	}
	_ = raw.Close() // the handshake's error counts
	if plain == nil || !isNoTLSError(err) {
		return nil, err
	}
	plain()
	return c.Open(ctx, address)
}

// isNoTLSError reports whether a handshake error means that the server does not support TLS: the server answered with
// something else, or closed the connection.
func isNoTLSError(err error) bool {
	header := tls.RecordHeaderError{}
	return errors.As(err, &header) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}
