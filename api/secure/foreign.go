package secure

import (
	"crypto/tls"
	"slices"
)

// foreign reports whether a caller is another program than gavel. Every release of gavel names no server
// and offers TLS 1.3 alone. The name alone would not tell: Java sends none for an IP address, or for a
// host without a dot. A caller that is mistaken for the other kind refuses the certificate that it gets.
func foreign(hello *tls.ClientHelloInfo) bool {
	return hello.ServerName != "" || !slices.Equal(hello.SupportedVersions, []uint16{tls.VersionTLS13})
}

// configFor returns the configuration for a foreign caller, or nil for the Door's usual one.
func (d *Door) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if d.Foreign == nil || !foreign(hello) {
		return nil, nil
	}
	c := d.config.Clone()
	c.Certificates = []tls.Certificate{*d.Foreign()}
	// Older Java clients offer no TLS 1.3. They get only the ciphers that HTTP/2 allows.
	c.MinVersion = tls.VersionTLS12
	c.CipherSuites = []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	}
	return c, nil
}
