package beacon

import (
	"fmt"

	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"
)

// Secret is the decrypted contribution of one dealer to a member's key share. Package fmt never prints its value.
type Secret struct {
	// value is behind a pointer because fmt does not call Format on unexported fields. It
	// prints the pointer's address instead of the value.
	value *fr.Element
}

// Format prints "hidden", so that the value never appears in a log.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, "hidden") }

// Share is a member's share of the group's private key. The zero Share is empty
// and must not sign.
type Share struct {
	Index  uint32 // of the member, from 1
	secret Secret
}

// Format prints only the member's number, so that the secret never appears in a log.
func (s Share) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "beacon share of member %d (hidden)", s.Index)
}

// Check returns an error unless s is the private share that belongs to the public share pub.
func (s Share) Check(pub PublicShare) error {
	if s.secret.value == nil || s.secret.value.IsZero() {
		return fmt.Errorf("share of member %d is empty", s.Index)
	}
	if point := mulBaseG2(s.secret.value); point.Bytes() != pub {
		return fmt.Errorf("share of member %d does not match its public share", s.Index)
	}
	return nil
}

// Sign returns this member's partial signature on msg. Call it only for a message that the member's own copy of the
// farm state asks to be signed.
func (s Share) Sign(msg []byte) Partial {
	if s.secret.value == nil {
		panic("beacon: signing with an empty share")
	}
	hash := hashMessage(msg)
	point := mulG1(&hash, s.secret.value)
	return Partial{Index: s.Index, Sig: point.Bytes()}
}
