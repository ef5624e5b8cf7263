package raftfsm

import (
	"slices"
	"sync"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
)

// verifier checks signatures and proofs. It is an interface so that tests that send millions of commands
// can replace real signatures with a cheap hash. No configuration setting can replace the verifier.
type verifier interface {
	signature(pkix, msg, sig []byte) error
	beacon(key beacon.GroupKey, msg []byte, sig beacon.Signature) error
	beacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error
	deal(d *beacon.Deal, c beacon.Ceremony) error
	justification(j *beacon.Justification, d *beacon.Deal, c beacon.Ceremony) error
	assemble(c beacon.Ceremony, deals []*beacon.Deal) (*beacon.Group, error)
}

// cryptography is the verifier that checks real signatures and proofs.
type cryptography struct{ known *knownBeacons }

func (cryptography) signature(pkix, msg, sig []byte) error {
	return wire.VerifySignature(pkix, msg, sig)
}

func (c cryptography) beacon(key beacon.GroupKey, msg []byte, sig beacon.Signature) error {
	if c.known.has(provenBeacon{key, string(msg), sig}) {
		return nil
	}
	return beacon.Verify(key, msg, sig)
}

func (cryptography) beacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	return beacon.VerifyBatch(key, msgs, sigs)
}

func (cryptography) deal(d *beacon.Deal, c beacon.Ceremony) error { return d.Verify(c) }

func (cryptography) justification(j *beacon.Justification, d *beacon.Deal, c beacon.Ceremony) error {
	_, err := j.Open(c, d)
	return err
}

func (cryptography) assemble(c beacon.Ceremony, deals []*beacon.Deal) (*beacon.Group, error) {
	return beacon.Assemble(c, deals)
}

// provenBeacon is a group signature that is known to be valid, with its key and message.
type provenBeacon struct {
	key beacon.GroupKey
	msg string
	sig beacon.Signature
}

// knownBeacons caches the latest group signatures that this process has combined from partial signatures.
// Combining includes verification, so Apply need not verify these signatures again.
type knownBeacons struct {
	mu   sync.Mutex
	last []provenBeacon
}

// maxKnownBeacons is the capacity of knownBeacons. A signature is needed there only until its Raft entry
// is applied, and fewer than this many signatures are waiting at any one time.
const maxKnownBeacons = 16

func (k *knownBeacons) has(b provenBeacon) bool {
	if k == nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Contains(k.last, b)
}

// Combine calls g.Combine and remembers the signature, so that this node need
// not verify it again in Apply.
func (f *FSM) Combine(g *beacon.Group, msg []byte, partials []beacon.Partial) (beacon.Signature, error) {
	sig, err := g.Combine(msg, partials)
	if err != nil {
		return sig, err
	}
	k := &f.known
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last = append(k.last[max(0, len(k.last)+1-maxKnownBeacons):], provenBeacon{g.Key, string(msg), sig})
	return sig, nil
}
