// Package logkey derives the key to which the builds of a standing order encrypt their logs. The order's
// token carries that key. The owner derives it again from their own log key, on any machine.
package logkey

import (
	"crypto/hkdf"
	"crypto/sha256"

	"gavel/api/seal"
)

// Of returns the log key of an order. It reveals nothing of the owner's key or of other orders' keys.
// Without an order it is the owner's key.
func Of(owner *seal.PrivateKey, order []byte) (*seal.PrivateKey, error) {
	if len(order) == 0 {
		return owner, nil
	}
	raw, err := hkdf.Key(sha256.New, owner.Bytes(), order, "gavel standing order log key", 32)
	if err != nil {
		return nil, err
	}
	return seal.NewKey(raw)
}
