package raftfsm

import (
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
type cryptography struct{ known *knownSignatures }

func (c cryptography) signature(pkix, msg, sig []byte) error {
	if c.known.has(byAccount, pkix, msg, sig) {
		return nil
	}
	return wire.VerifySignature(pkix, msg, sig)
}

func (c cryptography) beacon(key beacon.GroupKey, msg []byte, sig beacon.Signature) error {
	if c.known.has(byGroup, key[:], msg, sig[:]) {
		return nil
	}
	return beacon.Verify(key, msg, sig)
}

func (c cryptography) beacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	var newMsgs [][]byte
	var newSigs []beacon.Signature
	for i := range sigs {
		if !c.known.has(byGroup, key[:], msgs[i], sigs[i][:]) {
			newMsgs, newSigs = append(newMsgs, msgs[i]), append(newSigs, sigs[i])
		}
	}
	return beacon.VerifyBatch(key, newMsgs, newSigs)
}

func (cryptography) deal(d *beacon.Deal, c beacon.Ceremony) error { return d.Verify(c) }

func (cryptography) justification(j *beacon.Justification, d *beacon.Deal, c beacon.Ceremony) error {
	_, err := j.Open(c, d)
	return err
}

func (cryptography) assemble(c beacon.Ceremony, deals []*beacon.Deal) (*beacon.Group, error) {
	return beacon.Assemble(c, deals)
}
