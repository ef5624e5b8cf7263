package farmtls

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// errPlain says that a server did not answer a TLS handshake with TLS.
var errPlain = errors.New("the server does not use TLS, which gavel requires between machines; check the address, and upgrade the server to the newest release")

// client implements the transport credentials for gRPC connections to one server.
type client struct{ config *tls.Config }

// Dialing returns the credentials for gRPC connections to a HOST:PORT: plain text if it is a loopback
// address, and TLS otherwise. If accept is nil, any coordinator of any cluster is accepted, and the caller
// must check with IdentityOf who it is.
func Dialing(address string, accept Accept) credentials.TransportCredentials {
	if Loopback(address) {
		return insecure.NewCredentials()
	}
	return &client{clientConfig(GRPC, nil, accept)}
}

// ClientHandshake implements credentials.TransportCredentials.
func (c *client) ClientHandshake(ctx context.Context, _ string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn := tls.Client(raw, c.config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close() // the handshake's error counts
		if errors.As(err, new(tls.RecordHeaderError)) {
			return nil, nil, errPlain
		}
		return nil, nil, err
	}
	who, err := identify(conn.ConnectionState())
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return conn, AuthInfo{credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}, who}, nil
}

// ServerHandshake implements credentials.TransportCredentials.
func (*client) ServerHandshake(net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("client credentials cannot be used for a server handshake")
}

// Info implements credentials.TransportCredentials.
func (*client) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone implements credentials.TransportCredentials.
func (c *client) Clone() credentials.TransportCredentials {
	return &client{c.config.Clone()}
}

// OverrideServerName implements credentials.TransportCredentials. It does nothing, because coordinators' certificates
// name no hosts.
func (*client) OverrideServerName(string) error { return nil }
