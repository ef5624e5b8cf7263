package farmtls

import "crypto/tls"

// Protocol is the ALPN name of a connection's application protocol. Both sides state it, so that an attacker cannot
// redirect a connection to another port of the same coordinator.
type Protocol string

// These are the protocols, by their ALPN names.
const (
	GRPC Protocol = "h2"
	Raft Protocol = "gavel-raft"
)

func base(p Protocol) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{string(p)}}
}

// clientConfig returns the TLS configuration for the side that connects. It presents certificate, unless nil, to a
// server that asks for one. A gRPC client must send no server name and offer only TLS 1.3, because servers
// recognise gavel's clients by that; see isForeignClient.
func clientConfig(p Protocol, certificate *tls.Certificate, accept Accept) *tls.Config {
	c := base(p)
	if certificate != nil {
		c.Certificates = []tls.Certificate{*certificate}
	}
	c.InsecureSkipVerify = true // no authority has signed the certificate; VerifyConnection checks it
	c.VerifyConnection = verifier(accept)
	return c
}

// serverConfig returns the TLS configuration for the side that accepts connections. If accept is nil, clients need no
// certificate.
func serverConfig(p Protocol, certificate *tls.Certificate, accept Accept) *tls.Config {
	c := base(p)
	c.Certificates = []tls.Certificate{*certificate}
	if accept != nil {
		c.ClientAuth = tls.RequireAnyClientCert
		c.VerifyConnection = verifier(accept)
	}
	return c
}

// verifier returns a function that checks the peer's certificate. It is used as VerifyConnection, so it also runs when
// a connection resumes an earlier session.
func verifier(accept Accept) func(tls.ConnectionState) error {
	return func(c tls.ConnectionState) error {
		who, err := identify(c)
		if err == nil && accept != nil {
			err = accept(who)
		}
		return err
	}
}
