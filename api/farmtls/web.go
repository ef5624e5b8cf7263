package farmtls

import (
	"crypto/tls"
	"net"
)

// HTTP is the protocol for browsers and for readers of the transparency log.
const HTTP Protocol = "http/1.1"

// Listener returns a listener that wraps each connection of l with d.Accepted.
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

// TLSState returns the TLS state of a connection from Door.Accepted, or nil if the connection uses plain text. It waits
// for the connection's first byte.
func TLSState(c net.Conn) *tls.ConnectionState {
	if a, ok := c.(*accepted); ok && a.pass() == nil {
		if encrypted, ok := a.through.(*tls.Conn); ok {
			return new(encrypted.ConnectionState())
		}
	}
	return nil
}
