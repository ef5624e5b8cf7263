package farmtls

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// recordHandshake is the first byte of every TLS connection. No gRPC or Raft connection in plain text
// begins with it.
const recordHandshake = 0x16

// ErrPlainRefused says that a Door refused a connection in plain text.
var ErrPlainRefused = errors.New("the caller does not use TLS; if it is gavel, upgrade it to the newest release")

// Door accepts the TLS connections of one protocol, and on the same port the plain-text connections that the protocol
// allows. It tells them apart by their first byte.
type Door struct {
	// Refused, unless nil, is called with the reason why a connection was refused, at most once a minute.
	Refused func(from net.Addr, why error)
	// Foreign, unless nil, returns the certificate for programs other than gavel, such as Bazel. Such programs check host
	// names and certificate authorities, so they refuse a coordinator's usual certificate.
	Foreign func() *tls.Certificate

	protocol Protocol
	config   *tls.Config
	accept   Accept
	mu       sync.Mutex
	last     time.Time // guarded by mu; when Refused was called
}

// NewDoor returns a Door that presents the given certificate. If accept is not nil, TLS clients must also present a
// certificate that accept allows. A connection from Door.Accepted then fails as soon as accept stops allowing its
// client.
func NewDoor(p Protocol, certificate *tls.Certificate, accept Accept) *Door {
	d := &Door{protocol: p, config: serverConfig(p, certificate, accept), accept: accept}
	d.config.GetConfigForClient = d.configFor
	return d
}

// open waits for a connection's first byte. It returns a TLS server connection if that byte begins a handshake, and
// otherwise the plain connection.
func (d *Door) open(raw net.Conn) (_ net.Conn, encrypted bool, err error) {
	var first [1]byte
	if _, err := io.ReadFull(raw, first[:]); err != nil {
		return nil, false, err
	}
	whole := &peekedConn{Conn: raw, first: first[:]}
	if first[0] == recordHandshake {
		return tls.Server(whole, d.config), true, nil
	}
	if !d.allowsPlainText(raw) {
		err := fmt.Errorf("a connection from %s: %w", raw.RemoteAddr(), ErrPlainRefused)
		d.report(raw.RemoteAddr(), err)
		return nil, false, err
	}
	return whole, false, nil
}

// allowsPlainText reports whether the connection may go without TLS. Raft never may, because it has no other proof of
// the caller. HTTP always may, because the log is signed, and the pages demand TLS for a login themselves.
func (d *Door) allowsPlainText(c net.Conn) bool {
	return d.protocol == HTTP || d.protocol == GRPC && isSameMachine(c)
}

func (d *Door) report(from net.Addr, why error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Refused != nil && time.Since(d.last) >= reportEvery {
		d.last = time.Now()
		d.Refused(from, why)
	}
}

// peekedConn is a connection whose first bytes have already been read. Its Read returns those bytes again.
type peekedConn struct {
	net.Conn
	first []byte // what was read, until it is read again
}

// Read implements net.Conn.
func (r *peekedConn) Read(p []byte) (int, error) {
	if len(r.first) == 0 {
		return r.Conn.Read(p)
	}
	n := copy(p, r.first)
	r.first = r.first[n:]
	return n, nil
}
