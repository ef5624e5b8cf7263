package payments

import (
	"gavel/api/refusal"
	"gavel/internal/farmdir"
	"gavel/verify/keys"
)

// TreasurerName is the name of the first treasurer's account, and of its key in a farm's directory.
const TreasurerName = "treasurer"

// ReadPublicKey reads a public key from a PEM file, as written by the command `gavel keys new`. It returns the key in
// PKIX DER form.
func ReadPublicKey(path string) ([]byte, error) {
	pem, err := farmdir.ReadFile(path, farmdir.MaxPublicKeyBytes)
	if err != nil {
		return nil, refusal.Malformed("reading a public key: %v", err)
	}
	public, err := keys.ParsePublic(pem)
	if err != nil {
		return nil, refusal.Malformed("%s: %v", path, err)
	}
	der, err := keys.PKIX(public)
	if err != nil {
		return nil, refusal.Malformed("%s: %v", path, err)
	}
	return der, nil
}
