package raftfsm

import (
	"sync"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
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

// knownSignatures caches the latest signatures that this process verified before their commands were applied.
// Apply need not verify these signatures again. The cache contains only valid signatures, so it affects no outcome.
type knownSignatures struct {
	mu           sync.Mutex
	newer, older map[ID]bool
}

// minKnownSignatures is the minimum number of recent signatures that knownSignatures keeps. A signature is needed only
// until its Raft entry is applied. If more signatures wait for that, Apply verifies the oldest ones again.
const minKnownSignatures = 2048

// scheme is the kind of a cached signature: by an account or by the coordinators' group. It keeps the two kinds apart
// in knownSignatures.
type scheme uint64

const (
	byAccount scheme = iota
	byGroup
)

func (s scheme) id(key, msg, sig []byte) ID {
	return wire.NewHasher("known").U64(uint64(s)).Var(key).Var(msg).Var(sig).Sum()
}

func (k *knownSignatures) has(s scheme, key, msg, sig []byte) bool {
	if k == nil {
		return false
	}
	id := s.id(key, msg, sig)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.newer[id] || k.older[id]
}

func (k *knownSignatures) add(s scheme, key, msg, sig []byte) {
	id := s.id(key, msg, sig)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.newer == nil || len(k.newer) >= minKnownSignatures {
		k.newer, k.older = map[ID]bool{}, k.newer
	}
	k.newer[id] = true
}

// VerifyBeacons verifies group signatures by calling beacon.VerifyBatch. If all are valid it caches them, so that this
// node need not verify them again in Apply.
func (f *FSM) VerifyBeacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	if err := (cryptography{&f.known}).beacons(key, msgs, sigs); err != nil {
		return err
	}
	for i := range sigs {
		f.known.add(byGroup, key[:], msgs[i], sigs[i][:])
	}
	return nil
}

// VerifySignature verifies a signature by calling wire.VerifySignature. It caches a valid signature, so that this node
// need not verify it again in Apply.
func (f *FSM) VerifySignature(pkix, msg, sig []byte) error {
	err := wire.VerifySignature(pkix, msg, sig)
	if err == nil {
		f.known.add(byAccount, pkix, msg, sig)
	}
	return err
}

// SignatureChecks returns a function for each signature of a Raft entry that this node has not verified yet, and one
// for all its beacons. The functions may run at the same time, and fill the cache that Apply consults. They change no
// outcome: Apply verifies whatever they have not found valid.
func (f *FSM) SignatureChecks(data []byte) (checks []func()) {
	var batch build.Batch
	if wire.Decode(data, &batch) != nil {
		return nil
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	s := f.state
	if key, msgs, sigs := s.groupKeys.beaconsOf(batch.Commands); len(sigs) > 0 {
		checks = append(checks, func() { _ = f.VerifyBeacons(key, msgs, sigs) })
	}
	for i := range batch.Commands {
		m := &batch.Commands[i]
		sender, ok := s.participants.account(m.Sender)
		if !ok || !m.Type.Signed() {
			continue
		}
		if key, msg := sender.Key, m.SigningBytes(s.cluster); !f.known.has(byAccount, key, msg, m.Signature) {
			checks = append(checks, func() { _ = f.VerifySignature(key, msg, m.Signature) })
		}
	}
	return checks
}
