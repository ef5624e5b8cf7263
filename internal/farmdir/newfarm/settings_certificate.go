package newfarm

import (
	"path/filepath"

	"gavel/api/refusal"
	"gavel/internal/node/tlsfiles"
)

// checkCertificate checks the files of --tls-certificate and --tls-key, and makes their paths absolute.
// It keeps symbolic links, because a renewal may point them elsewhere.
func (s *Settings) checkCertificate() (err error) {
	if s.TLSCertificate == "none" {
		s.TLSCertificate, s.TLSKey = "", ""
	}
	if (s.TLSCertificate == "") != (s.TLSKey == "") {
		return refusal.Malformed("--tls-certificate and --tls-key must be used together: give both files, or --tls-certificate none")
	}
	if s.TLSCertificate == "" {
		return nil
	}
	for _, path := range []*string{&s.TLSCertificate, &s.TLSKey} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	if _, err := tlsfiles.Read(s.TLSCertificate, s.TLSKey); err != nil {
		return refusal.Because(err)
	}
	return nil
}

// CertificateWarning returns a warning if the TLS certificate is not valid now or expires soon, and otherwise "".
func (s *Settings) CertificateWarning() string {
	c, err := tlsfiles.Read(s.TLSCertificate, s.TLSKey)
	if err != nil { // there is none, or the start has reported it
		return ""
	}
	return tlsfiles.Warning(s.TLSCertificate, c)
}
