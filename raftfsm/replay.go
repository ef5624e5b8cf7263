package raftfsm

import (
	"bytes"
	"errors"
	"fmt"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
)

// Replay is the state machine for auditors, who run it entry by entry from genesis. It
// accepts beacon signatures unchecked, and Prove later verifies many of them at once.
// It checks everything else as Apply does.
type Replay struct {
	state  *State
	proofs *deferred
}

// NewReplay starts from a genesis.
func NewReplay(g *Genesis) (*Replay, error) {
	if err := g.Validate(); err != nil {
		return nil, err
	}
	v := &deferred{}
	s, err := foundState(g, v)
	if err != nil {
		return nil, err
	}
	return &Replay{s, v}, nil
}

// Apply carries out the entry at index. A signature of the beacon that decides
// something counts as good until Prove. It panics only where the state machine
// of a cluster would have: a broken invariant.
func (r *Replay) Apply(index uint64, data []byte) Applied { return r.state.applyEntry(index, data) }

// ApplyChecked is Apply that verifies every beacon signature at once. Use it for an
// entry in which, by the log, one was refused.
func (r *Replay) ApplyChecked(index uint64, data []byte) Applied {
	r.proofs.checked = true
	defer func() { r.proofs.checked = false }()
	return r.state.applyEntry(index, data)
}

// Snapshot is the present state, for ResumeReplay. It does not contain signatures that
// wait for Prove, so call Prove first.
func (r *Replay) Snapshot() []byte { return wire.Encode(snapshot{r.state}) }

// ResumeReplay continues from a snapshot. Anybody could have made the snapshot, so the
// caller must compare Hash with the state hash in the log.
func ResumeReplay(g *Genesis, snapshot []byte) (*Replay, error) {
	if err := g.Validate(); err != nil {
		return nil, err
	}
	v := &deferred{}
	s, err := restore(g, v, bytes.NewReader(snapshot))
	if err != nil {
		return nil, fmt.Errorf("resuming replay: %w", err)
	}
	return &Replay{s, v}, nil
}

// State is the state so far. It must not be changed.
func (r *Replay) State() *State { return r.state }

// Hash is the state hash after the last entry.
func (r *Replay) Hash() ID { return r.state.root }

// Chain binds every entry so far.
func (r *Replay) Chain() ID { return r.state.evidence.chain() }

// Unproven is how many beacon signatures wait for Prove.
func (r *Replay) Unproven() (n int) {
	for i := range r.proofs.open {
		n += len(r.proofs.open[i].msgs)
	}
	return n
}

// Prove verifies the beacon signatures since the last call, two pairings for all
// of a group key's, and returns the messages and signatures of those that are forged.
func (r *Replay) Prove() (forged []ForgedBeacon) {
	for _, prove := range r.Proofs(1) {
		forged = append(forged, prove()...)
	}
	return forged
}

// minProof is the fewest signatures for which two more pairings are worth it.
const minProof = 32

// Proofs is Prove in about n parts, which may run at the same time. Their results, in order, are Prove's.
func (r *Replay) Proofs(n int) (parts []func() []ForgedBeacon) {
	for _, o := range r.proofs.open {
		size := max(minProof, (len(o.msgs)+n-1)/n)
		for from := 0; from < len(o.msgs); from += size {
			to := min(from+size, len(o.msgs))
			parts = append(parts, func() (forged []ForgedBeacon) {
				r.proofs.find(o.key, o.msgs[from:to], o.sigs[from:to], &forged)
				return forged
			})
		}
	}
	r.proofs.open = nil
	return parts
}

// ForgedBeacon is a signature that is not the group's.
type ForgedBeacon struct {
	Message   []byte
	Signature beacon.Signature
	Err       error
}

// deferred accepts beacon signatures and keeps them for Prove. It keeps them by group
// key, because a handover changes the key, and a challenge may show a certificate under
// a former one.
type deferred struct {
	cryptography
	open    []onCredit // by group key, in the order they came
	checked bool       // verify at once and keep nothing

	foreseen map[signedBytes]func() error // see Replay.Foresee
}

// onCredit holds the signatures under one group key that wait for Prove.
type onCredit struct {
	key  beacon.GroupKey
	msgs [][]byte
	sigs []beacon.Signature
}

func (d *deferred) beacon(key beacon.GroupKey, msg []byte, sig beacon.Signature) error {
	if d.checked {
		return d.cryptography.beacon(key, msg, sig)
	}
	i := len(d.open) - 1
	for i >= 0 && d.open[i].key != key {
		i--
	}
	if i < 0 {
		d.open = append(d.open, onCredit{key: key})
		i = len(d.open) - 1
	}
	o := &d.open[i]
	o.msgs, o.sigs = append(o.msgs, msg), append(o.sigs, sig)
	return nil
}

// beacons refuses to verify an entry's signatures together. So the state machine calls
// beacon for each one that it needs. Others may be wrong without any effect, and Prove
// must not report them.
func (d *deferred) beacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	if d.checked {
		return d.cryptography.beacons(key, msgs, sigs)
	}
	return errOnCredit
}

var errOnCredit = errors.New("taken on credit, one by one")

// find verifies a batch. If it fails, it halves the batch until it has found the forged
// signatures.
func (d *deferred) find(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature, forged *[]ForgedBeacon) {
	switch {
	case len(msgs) == 0:
	case len(msgs) == 1:
		if err := d.cryptography.beacon(key, msgs[0], sigs[0]); err != nil {
			*forged = append(*forged, ForgedBeacon{msgs[0], sigs[0], err})
		}
	case beacon.VerifyBatch(key, msgs, sigs) != nil:
		half := len(msgs) / 2
		d.find(key, msgs[:half], sigs[:half], forged)
		d.find(key, msgs[half:], sigs[half:], forged)
	}
}
