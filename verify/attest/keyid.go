package attest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"

	"gavel/verify/keys"
)

// sshKeyID returns the key's SSH fingerprint (RFC 8709 and RFC 5656), which the DSSE library writes as a signature's key id.
// This package does not call that library, because the library links the whole SSH package. That package is too large for the
// verifier that runs in a browser.
func sshKeyID(pub crypto.PublicKey) (string, error) {
	var fields []string
	switch key := pub.(type) {
	case ed25519.PublicKey:
		fields = []string{"ssh-ed25519", string(key)}
	case *ecdsa.PublicKey:
		point, err := key.Bytes()
		if err != nil {
			return "", err
		}
		fields = []string{"ecdsa-sha2-nistp256", "nistp256", string(point)}
	default:
		return "", keys.ErrUnsupported
	}
	var encoded []byte
	for _, f := range fields {
		encoded = append(binary.BigEndian.AppendUint32(encoded, uint32(len(f))), f...)
	}
	sum := sha256.Sum256(encoded)
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:]), nil
}
