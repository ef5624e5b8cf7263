package secure

import "crypto/tls"

// Protocol is what a connection is for. Both sides name it, so that nobody can lead a connection to
// another port of the same coordinator.
type Protocol string

// The protocols, by their names in ALPN.
const (
	GRPC Protocol = "h2"
	Raft Protocol = "gavel-raft"
)

func base(p Protocol) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{string(p)}}
}

// clientConfig is for the side that connects. It shows certificate, unless that is nil, to a server
// that asks for one. It must name no server and offer TLS 1.3 alone: see foreign.
func clientConfig(p Protocol, certificate *tls.Certificate, accept Accept) *tls.Config {
	c := base(p)
	if certificate != nil {
		c.Certificates = []tls.Certificate{*certificate}
	}
	c.InsecureSkipVerify = true // no authority has signed the certificate; VerifyConnection checks it
	c.VerifyConnection = verifier(accept)
	return c
}

// serverConfig is for the side that is connected to. If accept is nil, callers need no certificate.
func serverConfig(p Protocol, certificate *tls.Certificate, accept Accept) *tls.Config {
	c := base(p)
	c.Certificates = []tls.Certificate{*certificate}
	if accept != nil {
		c.ClientAuth = tls.RequireAnyClientCert
		c.VerifyConnection = verifier(accept)
	}
	return c
}

// verifier checks a connection's other side, also if the connection resumes an earlier session.
func verifier(accept Accept) func(tls.ConnectionState) error {
	return func(c tls.ConnectionState) error {
		who, err := identify(c)
		if err == nil && accept != nil {
			err = accept(who)
		}
		return err
	}
}
