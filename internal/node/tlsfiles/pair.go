// Package tlsfiles keeps a server's TLS certificate and its key in PEM files: an operator's own, or
// self-signed ones. It never checks who has signed a certificate, because that is the client's job. A
// Pair that has opened always has a certificate with the matching key, whatever happens to its files.
package tlsfiles

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxFileBytes limits the size of a PEM file. It is far above a chain of certificates, which has a few KiB.
	maxFileBytes = 1 << 20
	// A certificate counts as expiring soon in its last two weeks, or in the last sixth of its lifetime if that is shorter.
	// ACME clients renew it earlier, when a third is left.
	soon, soonShare = 14 * 24 * time.Hour, 6
)

// Pair is a TLS certificate and key that are reloaded when their files change. It is safe for concurrent use.
type Pair struct {
	certificateFile, keyFile string
	log                      *slog.Logger
	good                     atomic.Pointer[tls.Certificate]

	reading sync.Mutex
	problem string // guarded by reading; the last one that was logged
}

// Open reads a certificate, optionally followed by its chain, and its key. Problems with later reloads are written to
// log. Open accepts a certificate that is expired or not yet valid, because not all of a server's callers check the
// certificate.
func Open(certificateFile, keyFile string, log *slog.Logger) (*Pair, error) {
	c, err := Read(certificateFile, keyFile)
	if err != nil {
		return nil, err
	}
	p := &Pair{certificateFile: certificateFile, keyFile: keyFile, log: log}
	p.good.Store(c)
	p.Current()
	return p, nil
}

// Warning returns a message if the certificate is not valid at present or expires soon, and otherwise "".
func (p *Pair) Warning() string { return Warning(p.certificateFile, p.Current()) }

// Warning is Pair.Warning for a certificate that was read from file.
func Warning(file string, c *tls.Certificate) string {
	if err := validNow(file, c); err != nil {
		return err.Error() + ". Bazel and browsers refuse it, and gavel's own programs do not need it"
	}
	if life := c.Leaf.NotAfter.Sub(c.Leaf.NotBefore); time.Until(c.Leaf.NotAfter) < min(soon, life/soonShare) {
		return fmt.Sprintf("the TLS certificate %s expires at %s. Renew it, or Bazel and browsers will refuse it", file, date(c.Leaf.NotAfter))
	}
	return ""
}

// Current reads the files and returns their certificate, or the last good one if they cannot be used. It is meant to be
// called for each TLS handshake. That costs about as much as the handshake's signature, and notices every kind of
// renewal.
func (p *Pair) Current() *tls.Certificate {
	if !p.reading.TryLock() { // so a disk that hangs holds up only one caller
		return p.good.Load()
	}
	defer p.reading.Unlock()
	last := p.good.Load()
	c, err := Read(p.certificateFile, p.keyFile)
	renewed := err == nil && !slices.EqualFunc(c.Certificate, last.Certificate, bytes.Equal)
	if renewed {
		err = validNow(p.certificateFile, c)
	}
	if err != nil {
		if err.Error() != p.problem {
			p.log.Warn("keeps the TLS certificate that it read before", "why", err, "expires", date(last.Leaf.NotAfter))
		}
		p.problem = err.Error()
		return last
	}
	if renewed {
		p.log.Info("serves a new TLS certificate", "file", p.certificateFile, "expires", date(c.Leaf.NotAfter))
	}
	warning := Warning(p.certificateFile, c)
	if warning != "" && warning != p.problem {
		p.log.Warn("its TLS certificate needs attention", "why", warning)
	}
	p.problem = warning
	p.good.Store(c)
	return c
}

// Read reads a certificate and its key once. It does not look at the certificate's dates.
func Read(certificateFile, keyFile string) (*tls.Certificate, error) {
	chain, err := readPEM(certificateFile)
	if err != nil {
		return nil, fmt.Errorf("reading the TLS certificate: %w", err)
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return nil, fmt.Errorf("reading the TLS key: %w", err)
	}
	if bytes.Contains(key, []byte("ENCRYPTED PRIVATE KEY")) || bytes.Contains(key, []byte("4,ENCRYPTED")) {
		return nil, fmt.Errorf("the TLS key %s has a passphrase. Remove the passphrase with: openssl pkey -in OLD -out NEW", keyFile)
	}
	c, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s are not a TLS certificate and its key (%w). Give a certificate and its matching key", certificateFile, keyFile, err)
	}
	return &c, nil
}

func validNow(file string, c *tls.Certificate) error {
	switch now := time.Now(); {
	case now.After(c.Leaf.NotAfter):
		return fmt.Errorf("the TLS certificate %s expired at %s. Renew it", file, date(c.Leaf.NotAfter))
	case now.Before(c.Leaf.NotBefore):
		return fmt.Errorf("the TLS certificate %s is not valid before %s. Check this machine's clock", file, date(c.Leaf.NotBefore))
	}
	return nil
}

// readPEM refuses a file that ends within a block. crypto/tls would skip that block, and serve a chain
// without its end.
func readPEM(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	if info.Size() > maxFileBytes {
		return nil, fmt.Errorf("%s has %d bytes, but at most %d are allowed", path, info.Size(), maxFileBytes)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	raw = bytes.TrimPrefix(raw, []byte("\ufeff")) // editors of Windows write it
	last := bytes.LastIndex(raw, []byte("-----BEGIN"))
	if last < 0 {
		return nil, fmt.Errorf("%s is not in PEM format: it has no -----BEGIN line", path)
	}
	if block, _ := pem.Decode(raw[last:]); block == nil {
		return nil, fmt.Errorf("%s ends with an incomplete PEM block", path)
	}
	return raw, nil
}

func date(t time.Time) string { return t.UTC().Format(time.RFC3339) }
