package secure

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// ErrStranger says that the other side of a connection is not a coordinator that may be there.
var ErrStranger = errors.New("the server is not the expected coordinator")

// Identity is whom a certificate speaks for.
type Identity struct {
	Cluster     [32]byte // the cluster's id
	Coordinator [32]byte // the hash of the coordinator's identity key
}

// Accept returns an error that wraps ErrStranger if a connection may not go on with a coordinator.
type Accept func(Identity) error

// Only accepts the given coordinators of a cluster.
func Only(cluster [32]byte, coordinators ...[32]byte) Accept {
	return func(i Identity) error {
		switch {
		case i.Cluster != cluster:
			return fmt.Errorf("%w: its certificate is for cluster %x, expected %x; check the address", ErrStranger, i.Cluster[:4], cluster[:4])
		case !slices.Contains(coordinators, i.Coordinator):
			return fmt.Errorf("%w: its certificate is signed by the key %x, which is not this coordinator's key in the roster; check the address", ErrStranger, i.Coordinator[:4])
		}
		return nil
	}
}

// identify reads the certificate of a connection's other side. TLS has checked already that the other
// side has the certificate's key.
func identify(c tls.ConnectionState) (Identity, error) {
	if len(c.PeerCertificates) == 0 {
		return Identity{}, fmt.Errorf("%w: it sent no certificate", ErrStranger)
	}
	certificate := c.PeerCertificates[0]
	for _, e := range certificate.Extensions {
		if e.Id.Equal(voucherID) {
			return readVoucher(e.Value, certificate.RawSubjectPublicKeyInfo)
		}
	}
	return Identity{}, fmt.Errorf("%w: its certificate is not a coordinator's; check whether a proxy replaces certificates", ErrStranger)
}

// AuthInfo is what gRPC knows of an encrypted connection.
type AuthInfo struct {
	credentials.CommonAuthInfo
	// Peer is whom the server's certificate speaks for. Servers do not know it of their callers, who
	// show tokens.
	Peer Identity
}

// AuthType implements credentials.AuthInfo.
func (AuthInfo) AuthType() string { return "tls" }

// IdentityOf returns whom the server of a call showed itself to be, and false if the call went over a
// connection in plain text.
func IdentityOf(p *peer.Peer) (Identity, bool) {
	info, ok := p.AuthInfo.(AuthInfo)
	return info.Peer, ok
}
