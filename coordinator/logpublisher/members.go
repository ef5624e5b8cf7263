package logpublisher

import (
	"errors"
	"slices"
	"sync"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// membership is the history of the cluster's coordinators, as recorded in the leaves of this node's log that have been
// read so far.
type membership struct {
	mu    sync.Mutex
	known logleaves.Membership
	read  uint64
}

// cosigners returns the coordinators that must cosign a log of `size` leaves. It reads them from the log and not from
// the farm state, because readers have only the log, and the state may be ahead or behind.
func (p *Publisher) cosigners(size uint64) ([]build.Coordinator, error) {
	m := &p.membership
	m.mu.Lock()
	defer m.mu.Unlock()
	if to := p.outbox.position().Leaves; to > m.read {
		events, _, err := p.events(m.read, to)
		if err != nil {
			return nil, err
		}
		next, err := m.known.After(events)
		if own, ok := errors.AsType[*build.UnacceptedError](err); ok { // this node's farm state has taken it
			next, err = m.known.Accepting(own.ID).After(events)
		}
		if err != nil {
			return nil, err
		}
		m.known, m.read = next, to
	}
	return m.known.At(size), nil
}

// revoked returns the members whose signatures no longer count, because their key was revoked.
func (p *Publisher) revoked(members []build.Coordinator) map[ID]bool {
	out := map[ID]bool{}
	p.config.State.Read(func(s *raftfsm.State) {
		for _, m := range members {
			out[m.ID] = s.KeyRevoked(m.ID)
		}
	})
	return out
}

// peers returns the other coordinators that may have parts of the log, with the voting members first.
func (p *Publisher) peers() (out []build.Coordinator) {
	p.config.State.Read(func(s *raftfsm.State) {
		out = slices.Clone(s.Coordinators())
		for _, m := range s.Members() {
			if m.Standing == raftfsm.StandingLeaving {
				out = append(out, m.Coordinator)
			}
		}
	})
	return slices.DeleteFunc(out, func(m build.Coordinator) bool { return m.ID == p.config.Self })
}

var errUnnamed = errors.New("this coordinator is not listed in its own farm state: the coordinator is still catching up, or was removed")

// isListed reports whether the farm state lists this node as a member or a candidate.
func (p *Publisher) isListed() (is bool) {
	p.config.State.Read(func(s *raftfsm.State) { _, is = s.Member(p.config.Self) })
	return is
}

// verifyPeerCheckpoint verifies a checkpoint from a peer. A majority of a roster (a list of the coordinators) must have
// cosigned it. That may be the current roster, or an earlier one that included this node.
//
// Earlier rosters are accepted because the current roster may be unable to sign its first checkpoint until this node
// has caught up. Rosters from before this node joined are not accepted, because one of them may consist of the founder
// alone.
func (p *Publisher) verifyPeerCheckpoint(note []byte) (*tlog.Opened, error) {
	if !p.isListed() {
		return nil, errUnnamed
	}
	_, key, err := p.verifyClusterNote(p.origin, note)
	if err != nil {
		return nil, err
	}
	var chain build.Rosters
	p.config.State.Read(func(s *raftfsm.State) { chain = s.Rosters() })
	var errs []error
	for version := len(chain); version >= 0; version-- {
		members := chain.At(uint64(version), p.config.Genesis.Coordinators)
		if version < len(chain) && build.MemberIndex(members, p.config.Self) < 0 {
			break
		}
		trust := logleaves.TrustIn(p.origin, key, members)
		opened, err := trust.Open(note)
		if err == nil {
			return opened, nil
		}
		errs = append(errs, err)
	}
	return nil, errs[0]
}

// handsOver reports whether an event changes the group key or the members.
func handsOver(e logleaves.Event) bool {
	l, err := logleaves.Read(e.Entry)
	return err == nil && (l.Handover != nil || l.Roster != nil)
}
