package raftfsm

import (
	"slices"
	"sync"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
)

// verifier checks signatures and proofs. Tests that send millions of commands replace
// it by a cheap hash. It cannot be configured otherwise.
type verifier interface {
	signature(pkix, msg, sig []byte) error
	beacon(key beacon.GroupKey, msg []byte, sig beacon.Signature) error
	beacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error
	deal(d *beacon.Deal, c beacon.Ceremony) error
	justification(j *beacon.Justification, d *beacon.Deal, c beacon.Ceremony) error
	assemble(c beacon.Ceremony, deals []*beacon.Deal) (*beacon.Group, error)
}

// cryptography is the one verifier outside tests.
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

// provenBeacon is a valid signature of a group.
type provenBeacon struct {
	key beacon.GroupKey
	msg string
	sig beacon.Signature
}

// knownBeacons are the last signatures that this process has combined, and so verified.
type knownBeacons struct {
	mu   sync.Mutex
	last []provenBeacon
}

// maxKnownBeacons is more than wait for their entries at one time.
const maxKnownBeacons = 16

func (k *knownBeacons) has(b provenBeacon) bool {
	if k == nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Contains(k.last, b)
}

// Combine is g.Combine. The farm state then need not verify the signature again when it is applied here.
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
