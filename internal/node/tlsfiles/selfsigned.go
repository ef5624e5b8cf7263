package tlsfiles

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"time"

	"gavel/internal/base/durable"
)

// SelfSigned returns the certificate in the files if it is valid for host and for the public hosts. Otherwise it writes
// a new one for all these and for loopback, which never expires. Clients trust it by a copy of certificateFile.
func SelfSigned(certificateFile, keyFile, host string, log *slog.Logger, public ...string) (*tls.Certificate, error) {
	ip, notIP := netip.ParseAddr(host)
	if notIP == nil {
		host = ip.WithZone("").String() // certificates have no zones
	}
	hosts := slices.Concat([]string{host}, public)
	c, stale := Read(certificateFile, keyFile)
	for i := 0; i < len(hosts) && stale == nil; i++ {
		stale = c.Leaf.VerifyHostname(hosts[i])
	}
	if stale == nil {
		return c, nil
	}
	if _, err := os.Stat(certificateFile); err == nil {
		log.Warn("replaces its self-signed TLS certificate, so clients need a new copy", "file", certificateFile, "why", stale)
	}
	if err := writeSelfSigned(certificateFile, keyFile, append(hosts, "localhost", "127.0.0.1", "::1")...); err != nil {
		return nil, fmt.Errorf("creating a self-signed TLS certificate: %w", err)
	}
	return Read(certificateFile, keyFile)
}

// writeSelfSigned uses P-256, because Bazel refuses Ed25519. A crash between the two files leaves a pair
// that does not match, which SelfSigned replaces.
func writeSelfSigned(certificateFile, keyFile string, hosts ...string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		// Clients look a certificate up by its subject, and may trust those of several servers.
		Subject:   pkix.Name{CommonName: "gavel " + rand.Text()},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	for _, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			template.IPAddresses = append(template.IPAddresses, ip.AsSlice())
		} else if host != "" {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err := (durable.File{Temp: ".tls-*"}).Write(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})); err != nil {
		return err
	}
	return durable.File{Temp: ".tls-*", Mode: 0o644}.Write(certificateFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
}
