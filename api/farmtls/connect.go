package farmtls

import (
	"context"
	"crypto/tls"
	"net"
)

// DialRaft connects to the Raft port of a coordinator that accept allows, and presents the given certificate. It uses
// TLS also within one machine, because only the certificates tell a coordinator from another user of that machine.
func DialRaft(ctx context.Context, address string, certificate *tls.Certificate, accept Accept) (net.Conn, error) {
	dialer := tls.Dialer{Config: clientConfig(Raft, certificate, accept)}
	return dialer.DialContext(ctx, "tcp", address)
}
