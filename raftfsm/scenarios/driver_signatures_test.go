package scenarios

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
)

// cheap stands in for signatures: a hash of key and message. Deals and group
// keys stay real.
type cheap struct{}

func cheapSign(key, msg []byte) []byte {
	h := sha256.Sum256(append(append([]byte("cheap"), key...), msg...))
	return h[:]
}

func cheapBeacon(msg []byte) (sig [48]byte) {
	h := sha256.Sum256(msg)
	copy(sig[:], h[:])
	return sig
}

func (cheap) Signature(pkix, msg, sig []byte) error {
	if !bytes.Equal(sig, cheapSign(pkix, msg)) {
		return errors.New("bad signature")
	}
	return nil
}

func (cheap) Beacon(_ beacon.GroupKey, msg []byte, sig beacon.Signature) error {
	if sig != cheapBeacon(msg) {
		return errors.New("bad beacon")
	}
	return nil
}

func (c cheap) Beacons(k beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	for i := range msgs {
		if err := c.Beacon(k, msgs[i], sigs[i]); err != nil {
			return err
		}
	}
	return nil
}

// seeded is a deterministic source of bytes for key generation.
type seeded struct{ *rand.Rand }

func (s seeded) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(s.Uint32())
	}
	return len(p), nil
}

// key is the PKIX DER of a participant's Ed25519 key, the same at every run.
func key(kind string, i int) []byte {
	seed := sha256.Sum256(fmt.Appendf(nil, "%s-key-%d", kind, i))
	private := ed25519.NewKeyFromSeed(seed[:])
	der, err := x509.MarshalPKIXPublicKey(private.Public())
	if err != nil {
		panic(err)
	}
	privates.Store(string(der), private)
	return der
}

var privates sync.Map // PKIX DER → ed25519.PrivateKey

func realSign(key, msg []byte) []byte {
	private, _ := privates.Load(string(key))
	return ed25519.Sign(private.(ed25519.PrivateKey), msg)
}

// halfReal checks participants' signatures for real.
type halfReal struct{ cheap }

func (halfReal) Signature(pkix, msg, sig []byte) error {
	return wire.VerifySignature(pkix, msg, sig)
}
