package buildlog

import (
	"crypto/hkdf"
	"crypto/sha256"
	"sync"

	"gavel/api/seal"
)

// This file derives the keys that encrypt the logs of builds that are submitted with a token. Each token has its own
// key, which the token itself carries. The account that owns the token can derive the same key again from its own log
// key, on any machine. It also has the key for logs that a team shares.

// KeyOf derives the log key of the standing order with the given id from its owner's log key. The result reveals nothing
// about the owner's key or other orders' keys. If order is empty, Of returns the owner's key.
func KeyOf(owner *seal.PrivateKey, order []byte) (*seal.PrivateKey, error) {
	if len(order) == 0 {
		return owner, nil
	}
	raw, err := hkdf.Key(sha256.New, owner.Bytes(), order, "gavel standing order log key", 32)
	if err != nil {
		return nil, err
	}
	return seal.NewKey(raw)
}

// TeamKey returns the key that encrypts the logs and consoles that a team shares. The key is a public constant: the
// coordinators decide who may read such a log, as they do for an action's output in a private pool. It exists only
// because workers of all releases encrypt every log.
var TeamKey = sync.OnceValue(func() *seal.PrivateKey {
	key, err := seal.NewKey(new(sha256.Sum256([]byte("gavel-team-log-key")))[:])
	if err != nil {
		panic(err) // any 32 bytes are a key
	}
	return key
})
