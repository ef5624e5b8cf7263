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

// sshKeyID returns the key id that the DSSE library writes: the key's SSH fingerprint (RFC 8709 and RFC
// 5656). The DSSE library is not used here, because it links the whole SSH package, which is too large for
// the browser checker.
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
