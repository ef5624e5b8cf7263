package farmtls

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
)

// accepted is a connection that detects TLS and does its handshake only when it is first used. So a client that
// connects and sends nothing cannot block the listener.
type accepted struct {
	net.Conn // the connection below TLS
	mux      *Door
	once     sync.Once
	through  net.Conn // set by once, as is err
	err      error
	who      *Identity // set by once if the caller had to show a certificate
}

// Accepted wraps a connection that a listener has accepted, so that it transparently uses TLS or plain text, as the
// client does. The caller must read first. That Read returns the error if the Door refuses the connection.
func (d *Door) Accepted(raw net.Conn) net.Conn { return &accepted{Conn: raw, mux: d} }

func (a *accepted) pass() error {
	a.once.Do(func() {
		var encrypted bool
		if a.through, encrypted, a.err = a.mux.open(a.Conn); a.err != nil || !encrypted {
			return
		}
		// The connection's deadlines stay as they are, because an HTTP server has set its own.
		ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
		defer cancel()
		a.err = a.through.(*tls.Conn).HandshakeContext(ctx)
		if a.err == nil && a.mux.accept != nil {
			a.who = new(Identity)
			*a.who, a.err = identify(a.through.(*tls.Conn).ConnectionState())
		}
	})
	return a.err
}

// Read implements net.Conn.
func (a *accepted) Read(p []byte) (int, error) {
	if err := a.pass(); err != nil {
		return 0, err
	}
	n, err := a.through.Read(p)
	if a.who != nil {
		if err := a.mux.accept(*a.who); err != nil {
			return 0, err
		}
	}
	return n, err
}

// Write implements net.Conn.
func (a *accepted) Write(p []byte) (int, error) {
	if err := a.pass(); err != nil {
		return 0, err
	}
	return a.through.Write(p)
}
