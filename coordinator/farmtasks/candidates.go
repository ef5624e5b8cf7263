package farmtasks

import (
	"context"
	"slices"
	"sync"

	"gavel/raftfsm/beacon"
)

// candidate is a combined signature that has not been verified yet.
type candidate struct {
	msg   []byte
	sig   beacon.Signature
	valid chan bool // buffered; gets false also if another signature of the batch was wrong
}

// unverified collects the candidates that wait for a processor, so that they are verified together. A batch takes two
// pairings, as one signature does. The zero value is ready.
type unverified struct {
	mu    sync.Mutex
	byKey map[beacon.GroupKey][]candidate
}

func (u *unverified) add(key beacon.GroupKey, c candidate) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byKey == nil {
		u.byKey = map[beacon.GroupKey][]candidate{}
	}
	u.byKey[key] = append(u.byKey[key], c)
}

func (u *unverified) takeAll() map[beacon.GroupKey][]candidate {
	u.mu.Lock()
	defer u.mu.Unlock()
	all := u.byKey
	u.byKey = nil
	return all
}

// combineHonest returns the group's verified signature on msg, if the first partial signatures are valid. It may fail
// although they are, because it verifies the signature in a batch with those of other duties.
func (d *Duties) combineHonest(ctx context.Context, group *beacon.Group, msg []byte, parts []beacon.Partial) (beacon.Signature, bool) {
	c := candidate{msg: msg, valid: make(chan bool, 1)}
	var err error
	combine := func() { // adds the candidate before it frees the processor, so that the next check includes it
		if c.sig, err = group.Candidate(parts); err == nil {
			d.unverified.add(group.Key, c)
		}
	}
	if d.compute(ctx, combine) != nil || err != nil || d.compute(ctx, d.verifyCandidates) != nil {
		return beacon.Signature{}, false
	}
	return c.sig, <-c.valid // if another duty has taken the candidate, that duty is verifying it now
}

// verifyCandidates verifies all candidates that wait.
func (d *Duties) verifyCandidates() {
	verify := beacon.VerifyBatch
	if d.config.Verifier != nil {
		verify = d.config.Verifier.VerifyBeacons
	}
	for key, all := range d.unverified.takeAll() {
		for batch := range slices.Chunk(all, beacon.MaxBatch) {
			msgs, sigs := make([][]byte, len(batch)), make([]beacon.Signature, len(batch))
			for i, c := range batch {
				msgs[i], sigs[i] = c.msg, c.sig
			}
			valid := verify(key, msgs, sigs) == nil
			for _, c := range batch {
				c.valid <- valid
			}
		}
	}
}
