package secure

import (
	"crypto/tls"
	"net"
)

// HTTP is the protocol of browsers and of readers of the log.
const HTTP Protocol = "http/1.1"

// Listener returns a listener whose connections are those of Accepted.
func (d *Door) Listener(l net.Listener) net.Listener { return muxListener{l, d} }

type muxListener struct {
	net.Listener
	mux *Door
}

// Accept implements net.Listener.
func (l muxListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.mux.Accepted(raw), nil
}

// TLSState returns the TLS of a connection of Accepted, or nil if it is in plain text. It waits for
// the connection's first byte.
func TLSState(c net.Conn) *tls.ConnectionState {
	if a, ok := c.(*accepted); ok && a.pass() == nil {
		if encrypted, ok := a.through.(*tls.Conn); ok {
			return new(encrypted.ConnectionState())
		}
	}
	return nil
}
