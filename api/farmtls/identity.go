package farmtls

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// ErrStranger says that the peer of a connection is not one of the expected coordinators.
var ErrStranger = errors.New("the server is not the expected coordinator")

// Identity names the coordinator to which a certificate belongs, and its cluster.
type Identity struct {
	Cluster     [32]byte // the cluster's id
	Coordinator [32]byte // the hash of the coordinator's identity key
}

// Accept decides whether a connection to a coordinator may continue. If not, it returns an error that wraps
// ErrStranger.
type Accept func(Identity) error

// Only returns an Accept that accepts only the given coordinators of a cluster.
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

// identify returns the Identity in the peer's certificate. TLS has already checked that the peer holds the
// certificate's private key.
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

// AuthInfo is the credentials.AuthInfo that gRPC attaches to an encrypted connection.
type AuthInfo struct {
	credentials.CommonAuthInfo
	// Peer is the identity in the server's certificate. It is not set on the server's side, because clients authenticate
	// with tokens.
	Peer Identity
}

// AuthType implements credentials.AuthInfo.
func (AuthInfo) AuthType() string { return "tls" }

// IdentityOf returns the identity that the server of a gRPC call has proved. It returns false if the call used a
// plain-text connection.
func IdentityOf(p *peer.Peer) (Identity, bool) {
	info, ok := p.AuthInfo.(AuthInfo)
	return info.Peer, ok
}
