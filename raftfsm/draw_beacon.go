package raftfsm

import (
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Demand is a request for a beacon signature, which the coordinators make together with their group key.
type Demand struct {
	Purpose string
	Build   ID
	Round   uint64
}

// Message returns the bytes that the coordinators must sign with their group key to answer the request d.
func (d Demand) Message(cluster ID) []byte {
	return beacon.Message(cluster, d.Purpose, d.Build, d.Round)
}

// Demands lists the signatures that the state asks for, in this order: those for builds (oldest first),
// those for markets (by pool), the certificates of settled builds, and the signature for a new group key.
// A coordinator signs nothing else.
func (s *State) Demands() []Demand {
	var out []Demand
	for _, b := range s.builds.coordinated() {
		pool, _ := s.markets.pool(b.Terms.Pool)
		if d, ok := b.Demand(pool.Lane); ok && (b.State != build.Challenged || !s.groupKeys.draining()) {
			out = append(out, Demand{d.Purpose, b.ID, d.Round})
		}
	}
	for _, k := range s.markets.inOrder() {
		if d, ok := k.Demand(); ok {
			out = append(out, Demand{d.Purpose, k.ID, d.Round})
		}
	}
	for _, o := range s.oldGroups.all() {
		if d, ok := o.certificateDemand(); ok {
			out = append(out, d)
		}
	}
	for _, demand := range []func() (Demand, bool){s.evidence.certificateDemand, s.groupKeys.handoverDemand} {
		if d, ok := demand(); ok {
			out = append(out, d)
		}
	}
	return out
}

// proveBeacons verifies all beacon signatures of an entry in one batch, which
// takes only two pairings. If the batch fails, each signature is verified when
// its command is applied.
func (g *groupKeys) proveBeacons(commands []build.Command) proofs {
	key, msgs, sigs := g.beaconsOf(commands)
	if len(sigs) < 2 || g.verify.beacons(key, msgs, sigs) != nil {
		return nil
	}
	proven := proofs{}
	for i := range sigs {
		proven[provenKey(key, msgs[i], sigs[i])] = true
	}
	return proven
}

// beaconsOf returns the beacon signatures among commands, with their messages and the group key. It returns none
// before there is such a key.
func (g *groupKeys) beaconsOf(commands []build.Command) (key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) {
	if !g.keys.Done {
		return key, nil, nil
	}
	for i := range commands {
		var p build.Beacon
		if commands[i].Type != build.TypeBeacon || wire.Decode(commands[i].Payload, &p) != nil {
			continue
		}
		msgs = append(msgs, beacon.Message(g.cluster, p.Purpose, p.Build, p.Round))
		sigs = append(sigs, beacon.Signature(p.Signature))
	}
	return g.keys.Group.Key, msgs, sigs
}

// proofs is the set of an entry's signatures that passed batch verification.
type proofs map[[48]byte]bool

// provenKey returns the map key under which proofs stores a verified signature. It hashes the signature,
// the message and the group key. The group key is included because a handover may replace it in the middle
// of an entry.
func provenKey(key beacon.GroupKey, msg []byte, sig beacon.Signature) [48]byte {
	h := wire.NewHasher("proven").Var(key[:]).Var(msg).Var(sig[:]).Sum()
	var k [48]byte
	copy(k[:], h[:])
	return k
}

// checkBeacon verifies a requested signature, unless the signature has already passed batch verification.
func (g *groupKeys) checkBeacon(key beacon.GroupKey, m *build.Beacon, proven proofs) build.Outcome {
	msg, sig := beacon.Message(g.cluster, m.Purpose, m.Build, m.Round), beacon.Signature(m.Signature)
	if !proven[provenKey(key, msg, sig)] {
		if err := g.verify.beacon(key, msg, sig); err != nil {
			return build.Refuse(build.CodeBadBeacon, "%v", err)
		}
	}
	return build.Outcome{Subject: m.Build}
}

// beacon applies a group signature that a build or a market is waiting for.
func (s *State) beacon(m *build.Beacon, proven proofs) build.Outcome {
	if !s.groupKeys.ready() {
		return build.Refuse(build.CodeNotReady, "there is no group key yet")
	}
	group := s.signer(Demand{m.Purpose, m.Build, m.Round})
	// check refuses a signature that was not requested or does not verify.
	check := func(d build.Demand, demanded bool) build.Outcome {
		if !demanded || d.Purpose != m.Purpose || d.Round != m.Round {
			return build.Refuse(build.CodeStale, "the farm is not waiting for this draw signature")
		}
		return s.verifyGroupSignature(group, m, proven)
	}
	if m.Purpose == build.PurposeCertificate {
		return s.certify(group, m, proven)
	}
	if m.Purpose == build.PurposeHandover {
		return s.groupKeys.completeHandover(m, proven)
	}
	seed := beacon.Randomness(beacon.Signature(m.Signature))
	if pool, ok := s.markets.poolOf(m.Build); ok {
		return s.onMarket(pool, func(e *build.Env, k *build.Market) build.Outcome {
			d, ok := k.Demand()
			out := check(d, ok)
			if out.Code == build.Done {
				k.Drawn(e, d, m.Signature, seed)
			}
			return out
		})
	}
	return s.onBuild(m.Build, func(e *build.Env, b *build.Build) build.Outcome {
		d, ok := b.Demand(e.Pool.Lane)
		out := check(d, ok)
		if out.Code == build.Done {
			b.Drawn(e, d, m.Signature, seed)
		}
		return out
	})
}

// verifyGroupSignature verifies a signature that was requested from a group, and records that the group has answered.
func (s *State) verifyGroupSignature(group *oldGroup, m *build.Beacon, proven proofs) build.Outcome {
	out := s.groupKeys.checkBeacon(s.groupKey(group), m, proven)
	if out.Code == build.Done {
		s.oldGroups.recordResponse(group)
	}
	return out
}

// certify applies a group's signature over the transcripts at the front of its certificate queue. Those
// builds can then enter the log.
func (s *State) certify(group *oldGroup, m *build.Beacon, proven proofs) build.Outcome {
	q := s.oldGroups.queue(group)
	d, ok := q.certificateDemand()
	if !ok || d.Purpose != m.Purpose || d.Build != m.Build || d.Round != m.Round {
		return build.Refuse(build.CodeStale, "the farm is not waiting for this certificate")
	}
	if out := s.verifyGroupSignature(group, m, proven); out.Code != build.Done {
		return out
	}
	q.certified(m.Signature, s.evidence.addItem)
	return build.Outcome{Subject: m.Build}
}
