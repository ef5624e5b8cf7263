package fsmtest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"sync"

	"gavel/raftfsm/build"
)

// Key is an Ed25519 key that is derived from its name, so it is the same in every run. It implements api.Signer.
type Key string

// Nobody is the sender of commands that have no signature, such as a tick.
const Nobody Key = ""

// The keys that NewGenesis puts into every genesis.
const (
	Admin   Key = "admin"
	Cluster Key = "cluster"
)

var privateKeys sync.Map // from Key to ed25519.PrivateKey; deriving a key costs as much as a signature

// Private returns the private key.
func (k Key) Private() ed25519.PrivateKey {
	private, ok := privateKeys.Load(k)
	if !ok {
		seed := sha256.Sum256([]byte(k))
		private = ed25519.NewKeyFromSeed(seed[:])
		privateKeys.Store(k, private)
	}
	return private.(ed25519.PrivateKey)
}

// PublicPKIX returns the public key as PKIX DER.
func (k Key) PublicPKIX() []byte {
	der, err := x509.MarshalPKIXPublicKey(k.Private().Public())
	if err != nil {
		panic(fmt.Sprintf("fsmtest: %v", err)) // every Ed25519 key has an encoding
	}
	return der
}

// ID returns the id of the key's account.
func (k Key) ID() build.ID { return build.AccountID(k.PublicPKIX()) }

// Sign signs msg. It never fails.
func (k Key) Sign(msg []byte) ([]byte, error) { return ed25519.Sign(k.Private(), msg), nil }
