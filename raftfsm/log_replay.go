package raftfsm

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Replay is the state machine for auditors, who run it entry by entry from genesis. It first accepts
// beacon signatures unchecked, and Prove later verifies them in batches. Replay checks everything else as
// FSM.Apply does.
type Replay struct {
	state  *State
	proofs *deferred
}

// NewReplay returns a Replay in the initial state of the farm with the given genesis.
func NewReplay(g *Genesis) (*Replay, error) {
	if err := g.Validate(); err != nil {
		return nil, err
	}
	v := &deferred{}
	s, err := initialState(g, v)
	if err != nil {
		return nil, err
	}
	return &Replay{s, v}, nil
}

// Apply applies the entry at index. Beacon signatures count as valid until
// Prove checks them. Apply panics only on a broken invariant, as a cluster's
// state machine would.
func (r *Replay) Apply(index uint64, data []byte) Applied { return r.state.applyEntry(index, data) }

// ApplyChecked is like Apply, but verifies every beacon signature immediately. Use ApplyChecked when the
// log says that a signature in the entry was refused.
func (r *Replay) ApplyChecked(index uint64, data []byte) Applied {
	r.proofs.checked = true
	defer func() { r.proofs.checked = false }()
	return r.state.applyEntry(index, data)
}

// Snapshot returns the current state, for ResumeReplay. The snapshot omits signatures that are not
// verified yet, so call Prove first.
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

// State returns the state so far. It must not be changed.
func (r *Replay) State() *State { return r.state }

// Hash returns the state hash after the last entry.
func (r *Replay) Hash() ID { return r.state.root }

// Chain returns the hash chain over all entries so far.
func (r *Replay) Chain() ID { return r.state.evidence.chain() }

// Unproven returns how many of the coordinators' group signatures the replay has accepted without checking them. The
// next call of [Replay.Prove] verifies them.
func (r *Replay) Unproven() (n int) {
	for i := range r.proofs.open {
		n += len(r.proofs.open[i].msgs)
	}
	return n
}

// Prove verifies the beacon signatures that were accepted unchecked since the last call, and returns the forged ones.
// It verifies all signatures under one group key as a batch, which costs only two elliptic-curve pairings.
func (r *Replay) Prove() (forged []ForgedBeacon) {
	for _, prove := range r.Proofs(1) {
		forged = append(forged, prove()...)
	}
	return forged
}

// minProof is the smallest batch size that Proofs splits the signatures into. Each batch costs two
// pairings, so smaller batches would not be worth it.
const minProof = 32

// Proofs splits the work of Prove into about n parts, which may run in
// parallel. Their results, joined in order, equal the result of Prove.
func (r *Replay) Proofs(n int) (parts []func() []ForgedBeacon) {
	for _, o := range r.proofs.open {
		size := max(minProof, (len(o.msgs)+n-1)/n)
		for from := 0; from < len(o.msgs); from += size {
			to := min(from+size, len(o.msgs))
			parts = append(parts, func() (forged []ForgedBeacon) {
				r.proofs.findForged(o.key, o.msgs[from:to], o.sigs[from:to], &forged)
				return forged
			})
		}
	}
	r.proofs.open = nil
	return parts
}

// ForgedBeacon is a beacon signature that does not verify under the coordinators' group key.
type ForgedBeacon struct {
	Message   []byte
	Signature beacon.Signature
	Err       error
}

// deferred is a verifier that accepts beacon signatures unchecked and stores them for Prove. It stores
// them by group key, because several keys can occur: a handover changes the key, and a challenge may
// present a certificate that was signed with a former key.
type deferred struct {
	cryptography
	open    []uncheckedSignatures // by group key, in order of arrival
	checked bool                  // if true, signatures are verified immediately and not stored

	foreseen map[signedBytes]func() error // see Replay.Foresee
}

// uncheckedSignatures holds signatures that were accepted unchecked and that Prove has yet to verify. They all belong
// to one group key.
type uncheckedSignatures struct {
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
		d.open = append(d.open, uncheckedSignatures{key: key})
		i = len(d.open) - 1
	}
	o := &d.open[i]
	o.msgs, o.sigs = append(o.msgs, msg), append(o.sigs, sig)
	return nil
}

// beacons verifies a batch of beacon signatures, but always fails while checks are deferred. The state machine then
// calls d.beacon for each signature that it actually uses, so only those signatures are stored for Prove. An entry may
// also contain unused signatures. An unused invalid signature has no effect, so Prove must not report it as forged.
func (d *deferred) beacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	if d.checked {
		return d.cryptography.beacons(key, msgs, sigs)
	}
	return errOnCredit
}

var errOnCredit = errors.New("signatures are assumed valid for now, so they cannot be checked as a batch")

// findForged verifies a batch. If verification fails, it bisects the batch to identify the forged signatures.
func (d *deferred) findForged(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature, forged *[]ForgedBeacon) {
	switch {
	case len(msgs) == 0:
	case len(msgs) == 1:
		if err := d.cryptography.beacon(key, msgs[0], sigs[0]); err != nil {
			*forged = append(*forged, ForgedBeacon{msgs[0], sigs[0], err})
		}
	case beacon.VerifyBatch(key, msgs, sigs) != nil:
		half := len(msgs) / 2
		d.findForged(key, msgs[:half], sigs[:half], forged)
		d.findForged(key, msgs[half:], sigs[half:], forged)
	}
}

// signedBytes is a signature with its key and message.
type signedBytes struct{ key, msg, sig string }

// Foresee lets a replay verify signatures in parallel. It returns one function for each signature that
// these entries will probably need verified, in order. Other goroutines may call the functions while Apply
// runs, and Apply then uses their results. Apply verifies any other signature itself, so no outcome
// depends on Foresee. Each call discards the checks of the previous call.
func (r *Replay) Foresee(entries []Entry) (checks []func() error) {
	s, foreseen := r.state, map[signedBytes]func() error{}
	expect := func(key, msg, sig []byte) {
		check := sync.OnceValue(func() error { return wire.VerifySignature(key, msg, sig) })
		foreseen[signedBytes{string(key), string(msg), string(sig)}], checks = check, append(checks, check)
	}
	keys := map[ID][]byte{} // includes the accounts that these entries create
	for i := range entries {
		var batch build.Batch
		if wire.Decode(entries[i].Data, &batch) != nil {
			continue
		}
		for j := range batch.Commands {
			m := &batch.Commands[j]
			var stored build.Checked
			switch {
			case m.Type.Signed():
				if key, out := s.SenderKey(m); out.Code == build.Done {
					keys[m.Sender] = key
				}
				expect(keys[m.Sender], m.SigningBytes(s.cluster), m.Signature)
			case m.Type == build.TypeStored && wire.Decode(m.Payload, &stored) == nil:
				for _, v := range stored.Vouches {
					if a, ok := s.participants.account(v.Coordinator); ok {
						expect(a.Key, stored.Signed(s.cluster), v.Signature)
					}
				}
			}
		}
	}
	r.proofs.foreseen = foreseen
	return checks
}

func (d *deferred) signature(pkix, msg, sig []byte) error {
	if check, ok := d.foreseen[signedBytes{string(pkix), string(msg), string(sig)}]; ok {
		return check()
	}
	return d.cryptography.signature(pkix, msg, sig)
}
