package farmtls

import (
	"crypto/tls"
	"slices"
)

// isForeignClient reports whether a TLS client is a program other than gavel. Every release of gavel sends no server name and
// offers only TLS 1.3. The server name alone is not enough to decide, because Java sends none for an IP address or for
// a host without a dot. A misclassified client refuses the certificate that it gets.
func isForeignClient(hello *tls.ClientHelloInfo) bool {
	return hello.ServerName != "" || !slices.Equal(hello.SupportedVersions, []uint16{tls.VersionTLS13})
}

// configFor returns the TLS configuration for a client that is not gavel, or nil to use the Door's default
// configuration.
func (d *Door) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if d.Foreign == nil || !isForeignClient(hello) {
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
