// Package logkey derives the key to which the builds of a standing order encrypt their logs. The order's
// token carries that key. The owner derives it again from their own log key, on any machine. The package also has
// the key of logs that a team shares.
package logkey

import (
	"crypto/hkdf"
	"crypto/sha256"
	"sync"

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

// Team returns the key of the logs and consoles that a team shares. It is the same everywhere and no secret: the
// coordinators decide who reads such a log, as they do for an action's streams in a private pool. The key exists
// because workers of all releases encrypt every log.
var Team = sync.OnceValue(func() *seal.PrivateKey {
	key, err := seal.NewKey(new(sha256.Sum256([]byte("gavel-team-log-key")))[:])
	if err != nil {
		panic(err) // any 32 bytes are a key
	}
	return key
})
