package secure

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

// ErrPlainRefused says that a connection in plain text came from another machine.
var ErrPlainRefused = errors.New("plain text from another machine is refused, because this farm's setting \"secure\" is on; upgrade that machine to the newest release of gavel")

// Door takes connections of one protocol at one port, in TLS and in plain text. It tells them apart by
// their first byte.
type Door struct {
	// Secure refuses plain text from other machines.
	Secure bool
	// OnlyTLS refuses plain text from this machine too, where a load balancer or a tunnel may pass it on.
	OnlyTLS bool
	// Refused, unless nil, is told why a connection was refused, at most once a minute.
	Refused func(from net.Addr, why error)
	// Foreign, unless nil, returns the certificate for other programs than gavel, such as Bazel. They
	// check names and authorities, so they refuse a coordinator's usual certificate.
	Foreign func() *tls.Certificate

	config *tls.Config
	accept Accept
	mu     sync.Mutex
	last   time.Time // guarded by mu; when Refused was called
}

// NewDoor returns a Door that shows a certificate. If accept is not nil, callers in TLS must show a
// certificate too, and be accepted. A connection of Accepted ends when its caller no longer is.
func NewDoor(p Protocol, certificate *tls.Certificate, accept Accept) *Door {
	d := &Door{config: serverConfig(p, certificate, accept), accept: accept}
	d.config.GetConfigForClient = d.configFor
	return d
}

// open waits for a connection's first byte, and returns the connection as its two ends see it.
func (d *Door) open(raw net.Conn) (_ net.Conn, encrypted bool, err error) {
	var first [1]byte
	if _, err := io.ReadFull(raw, first[:]); err != nil {
		return nil, false, err
	}
	whole := &resumed{Conn: raw, first: first[:]}
	if first[0] == recordHandshake {
		return tls.Server(whole, d.config), true, nil
	}
	if d.OnlyTLS || d.Secure && !within(raw) {
		err := fmt.Errorf("a connection from %s: %w", raw.RemoteAddr(), ErrPlainRefused)
		d.report(raw.RemoteAddr(), err)
		return nil, false, err
	}
	return whole, false, nil
}

func (d *Door) report(from net.Addr, why error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Refused != nil && time.Since(d.last) >= reportEvery {
		d.last = time.Now()
		d.Refused(from, why)
	}
}

// resumed is a connection of which some bytes were read already.
type resumed struct {
	net.Conn
	first []byte // what was read, until it is read again
}

// Read implements net.Conn.
func (r *resumed) Read(p []byte) (int, error) {
	if len(r.first) == 0 {
		return r.Conn.Read(p)
	}
	n := copy(p, r.first)
	r.first = r.first[n:]
	return n, nil
}
