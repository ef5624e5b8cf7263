package farmtasks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// partials stores the partial signatures that coordinators have sent, and wakes the goroutine that combines them.
//
// A signature may arrive early, before this node's own farm state asks for it. Each sender may have only maxEarly early
// signatures stored. Beyond that, the sender's own oldest one is dropped. So one sender cannot push out the signatures
// of another.
type partials struct {
	mu    sync.Mutex
	sets  map[raftfsm.Demand]*partialSet
	early map[ID][]raftfsm.Demand // by member, in order of arrival
}

type partialSet struct {
	parts   map[ID]beacon.Partial // by member
	wanted  bool                  // this node's state asks for it
	arrived chan struct{}         // buffered; signals a new partial signature
}

func newPartials() *partials {
	return &partials{sets: make(map[raftfsm.Demand]*partialSet), early: make(map[ID][]raftfsm.Demand)}
}

// add stores a partial signature. The argument `from` is the sender's id, which the caller must have authenticated. The
// signature itself is not checked until it is used.
func (p *partials) add(d raftfsm.Demand, from ID, part beacon.Partial) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.sets[d]
	if s == nil {
		s = newPartialSet()
		p.sets[d] = s
	}
	if _, known := s.parts[from]; !known && !s.wanted {
		queue := append(p.early[from], d)
		if len(queue) > maxEarly {
			p.forget(queue[0], from)
			queue = queue[1:]
		}
		p.early[from] = queue
	}
	s.parts[from] = part
	retry.Wake(s.arrived)
}

func newPartialSet() *partialSet {
	return &partialSet{parts: make(map[ID]beacon.Partial), arrived: make(chan struct{}, 1)}
}

// forget drops an early partial signature of one member, unless the state has asked for it
// meanwhile.
func (p *partials) forget(d raftfsm.Demand, member ID) {
	s := p.sets[d]
	if s == nil || s.wanted {
		return
	}
	delete(s.parts, member)
	if len(s.parts) == 0 {
		delete(p.sets, d)
	}
}

// setDemands records which signatures the farm state asks for now. It drops the partial signatures of each earlier
// request that has ended.
//
// A partial signature may still arrive for an ended request. It looks like one for a request that this node has not
// seen yet, so it is stored until newer ones push it out.
func (p *partials) setDemands(now []raftfsm.Demand) {
	p.mu.Lock()
	defer p.mu.Unlock()
	stands := make(map[raftfsm.Demand]bool, len(now))
	for _, d := range now {
		stands[d] = true
		if p.sets[d] == nil {
			p.sets[d] = newPartialSet()
		}
		p.sets[d].wanted = true
	}
	for d, s := range p.sets {
		if s.wanted && !stands[d] {
			delete(p.sets, d)
		}
	}
}

// get returns the partial signatures that the given members have sent for the requested signature d. It ignores a
// signature that does not carry its sender's own member number. The returned channel signals when more arrive. ok is
// false if nothing is stored for d.
func (p *partials) get(d raftfsm.Demand, members []build.Coordinator) (parts []beacon.Partial, arrived <-chan struct{}, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.sets[d]
	if s == nil {
		return nil, nil, false
	}
	for i := range members {
		if part, ok := s.parts[members[i].ID]; ok && int(part.Index) == i+1 {
			parts = append(parts, part)
		}
	}
	return parts, s.arrived, true
}

// TakePartial stores a partial signature that another coordinator has sent. The argument `from` is the sender's id,
// which the caller must have authenticated.
func (d *Duties) TakePartial(from ID, demand raftfsm.Demand, p beacon.Partial) error {
	for _, g := range d.seen.Load().generations() {
		if at := build.MemberIndex(g.Members, from); at >= 0 && int(p.Index) == at+1 {
			d.partials.add(demand, from, p)
			return nil
		}
	}
	return fmt.Errorf("%s sent a partial signature as member %d, but does not have that member number in any signing group known to this coordinator", shortid.Of(from), p.Index)
}

// keyedDemand is a request for the coordinators' joint signature, together with the group key that must make the
// signature. A market's request may still be open when the group key is replaced. It then becomes a different
// keyedDemand, so it is signed again with the new key.
type keyedDemand struct {
	raftfsm.Demand
	key  beacon.GroupKey
	next beacon.GroupKey // in a handover, the new group key that is signed
}

// signing is a request for a beacon signature, with the members of the group that must sign.
type signing struct {
	keyedDemand
	members []build.Coordinator
}

// signings returns the pending requests for beacon signatures from the groups of which this node is a member.
func (d *Duties) signings(look *Look) map[keyedDemand]signing {
	out := make(map[keyedDemand]signing, len(look.Demands))
	for _, demand := range look.Demands {
		g := look.signer(demand)
		if d.indexIn(g.Members) == 0 {
			continue
		}
		k := keyedDemand{Demand: demand, key: g.Group.Key}
		if demand.Purpose == build.PurposeHandover && look.Next != nil && d.indexIn(look.Next.Members) != 0 {
			k.next = look.Next.Group.Key
		}
		out[k] = signing{k, g.Members}
	}
	return out
}

// answerDemand does this node's part in a joint signature that the farm state asks for. It makes a partial signature,
// and sends that to every peer. When it is this node's turn, it combines enough partial signatures and proposes the
// result.
//
// The message to sign may be a new group key of which this node has a share. answerDemand then first waits until that
// share is on disk.
func (d *Duties) answerDemand(ctx context.Context, of signing) {
	demand := of.Demand
	share, group, err := d.keys.awaitShare(ctx, of.key)
	if err == nil && of.next != (beacon.GroupKey{}) {
		_, _, err = d.keys.awaitShare(ctx, of.next)
	}
	if err != nil {
		return
	}
	msg := demand.Message(d.cluster)
	var own beacon.Partial
	if err := d.compute(ctx, func() { own = share.Sign(msg) }); err != nil {
		return
	}
	d.partials.add(demand, d.config.Self, own)
	d.broadcastPartial(ctx, of.members, demand, own)
	if !d.awaitTurn(ctx) { // wait before combining, which is the most expensive step, and one node is enough
		return
	}
	sig, err := d.combine(ctx, group, of.members, demand, msg)
	if err != nil {
		return
	}
	d.proposeUntilApplied(ctx, build.TypeBeacon, &build.Beacon{Purpose: demand.Purpose, Build: demand.Build, Round: demand.Round, Signature: sig})
}

// broadcastPartial sends a partial signature to every peer, and retries until the peer has it or the duty ends. It sends to the
// leader at once. It sends to the other peers after half of rankDelay, by which time the duty has usually ended.
func (d *Duties) broadcastPartial(ctx context.Context, members []build.Coordinator, demand raftfsm.Demand, part beacon.Partial) {
	leader := ""
	if d.config.Leader != nil {
		leader = d.config.Leader.LeaderName()
	}
	led := slices.ContainsFunc(members, func(m build.Coordinator) bool { return m.Name == leader })
	for _, peer := range members {
		if peer.ID == d.config.Self {
			continue
		}
		d.loops.Go(func() {
			if led && peer.Name != leader && !retry.Pause(ctx, rankDelay/2) {
				return
			}
			b := backoff()
			for {
				call, cancel := context.WithTimeout(ctx, peerTimeout)
				err := d.config.Peers.Partial(call, peer.ID, demand, part)
				cancel()
				if err == nil || !b.Pause(ctx) {
					return
				}
			}
		})
	}
}

// combine waits until enough members have sent valid partial signatures of msg, and combines them into the group's
// signature. beacon.Threshold says how many are needed. A partial signature that fails the check is not deleted,
// because it may be valid under a new group key that this node does not know yet.
func (d *Duties) combine(ctx context.Context, group *beacon.Group, members []build.Coordinator, demand raftfsm.Demand, msg []byte) (beacon.Signature, error) {
	wrong := map[uint32]beacon.Partial{}
	for {
		parts, arrived, ok := d.partials.get(demand, members)
		if !ok {
			return beacon.Signature{}, errors.New("the signature is no longer needed")
		}
		parts = slices.DeleteFunc(parts, func(p beacon.Partial) bool { return wrong[p.Index] == p })
		if len(parts) >= beacon.Threshold(len(members)) {
			sig, ok := d.combineHonest(ctx, group, msg, parts)
			if ok {
				return sig, nil
			}
			var err error
			if e := d.compute(ctx, func() {
				if sig, err = group.Combine(msg, parts); err != nil {
					d.noteWrong(wrong, group, members, msg, parts)
				}
			}); e != nil {
				return beacon.Signature{}, e
			}
			if err == nil {
				return sig, nil
			}
			d.log.Warn("partial signatures do not combine", "build", shortid.Of(demand.Build), "purpose", demand.Purpose, "error", err)
		}
		select {
		case <-arrived:
		case <-ctx.Done():
			return beacon.Signature{}, ctx.Err()
		}
	}
}

// noteWrong verifies each partial signature, and adds the invalid ones to the map `wrong` under their member's number.
func (d *Duties) noteWrong(wrong map[uint32]beacon.Partial, group *beacon.Group, members []build.Coordinator, msg []byte, parts []beacon.Partial) {
	for _, part := range parts {
		if err := group.VerifyPartial(msg, part); err != nil {
			d.log.Warn("wrong partial signature", "from", members[part.Index-1].Name, "error", err)
			wrong[part.Index] = part
		}
	}
}
