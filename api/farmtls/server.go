package farmtls

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// server implements the transport credentials of a gRPC server.
type server struct{ mux *Door }

// Serving returns the credentials with which a gRPC server accepts TLS and plain-text connections through d.
func Serving(d *Door) credentials.TransportCredentials { return server{d} }

// ServerHandshake implements credentials.TransportCredentials. It may block, because gRPC calls it on a separate
// goroutine for each connection, and limits its time.
func (s server) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, encrypted, err := s.mux.open(raw)
	if err != nil {
		return nil, nil, err
	}
	if !encrypted {
		return insecure.NewCredentials().ServerHandshake(conn)
	}
	if err := conn.(*tls.Conn).Handshake(); err != nil {
		return nil, nil, err
	}
	return conn, AuthInfo{CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}, nil
}

// ClientHandshake implements credentials.TransportCredentials.
func (server) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("server credentials cannot be used for a client handshake")
}

// Info implements credentials.TransportCredentials.
func (server) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone implements credentials.TransportCredentials.
func (s server) Clone() credentials.TransportCredentials { return s }

// OverrideServerName implements credentials.TransportCredentials. It does nothing, because coordinators' certificates
// name no hosts.
func (server) OverrideServerName(string) error { return nil }
