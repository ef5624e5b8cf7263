// Package logkey derives the keys that encrypt the logs of builds that are submitted with a token. Each token has its
// own key, which the token itself carries. The account that owns the token can derive the same key again from its own
// log key, on any machine. The package also has the key for logs that a team shares.
package logkey

import (
	"crypto/hkdf"
	"crypto/sha256"
	"sync"

	"gavel/api/seal"
)

// Of derives the log key of the standing order with the given id from its owner's log key. The result reveals nothing
// about the owner's key or other orders' keys. If order is empty, Of returns the owner's key.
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

// Team returns the key that encrypts the logs and consoles that a team shares. The key is a public constant: the
// coordinators decide who may read such a log, as they do for an action's output in a private pool. It exists only
// because workers of all releases encrypt every log.
var Team = sync.OnceValue(func() *seal.PrivateKey {
	key, err := seal.NewKey(new(sha256.Sum256([]byte("gavel-team-log-key")))[:])
	if err != nil {
		panic(err) // any 32 bytes are a key
	}
	return key
})
