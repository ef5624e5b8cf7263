package coordinator

import (
	"context"
	"fmt"

	"gavel/coordinator/duty"
	"gavel/internal/retry"
	"gavel/raftfsm"
)

// copying is something that a candidate must have from the others before it counts.
type copying struct {
	what string // such as "the blobs"
	copy func(context.Context) error
}

// beforeCounting registers, while the node starts, something that it must copy if it is a candidate.
// The function is called after the node has caught up with Raft's log, and again until it returns nil.
func (n *node) beforeCounting(what string, copy func(context.Context) error) {
	n.copies = append(n.copies, copying{what, copy})
}

// announce tells the farm that this candidate is ready, each time that it has copied everything. Of a
// member of the genesis it tells the addresses, once the members change.
func (m *membership) announce(ctx context.Context, duties *duty.Duties) {
	n, at := m.node, m.configured[m.self]
	trouble := n.warner("cannot tell the farm yet that this node is ready")
	for wait := membersPause; retry.PauseOr(ctx, wait, n.links.Changed()); {
		if !n.catchUp.reached.Load() {
			continue
		}
		var self raftfsm.Member
		var listed, changes bool
		n.fsm.Read(func(s *raftfsm.State) {
			self, listed = s.Member(m.self)
			changes = s.RosterVersion() > 0 || len(s.Members()) > len(m.founders)
		})
		candidate := listed && self.Standing == raftfsm.StandingCandidate
		var err error
		if candidate {
			err = m.copyAll(ctx)
		}
		if err == nil {
			m.copying.Store(nil)
		}
		if err == nil && (candidate || listed && changes && self.Addresses != at) {
			err = duties.Announce(ctx, at)
		}
		trouble(err)
		wait = membersRest
	}
}

func (m *membership) copyAll(ctx context.Context) error {
	for _, c := range m.node.copies {
		doing := m.node.config.Name + " copies " + c.what
		m.copying.Store(&doing)
		if err := c.copy(ctx); err != nil {
			err = fmt.Errorf("%s: %w", doing, err)
			m.copying.Store(new(err.Error()))
			return err
		}
	}
	return nil
}

// begin starts the loops. Raft runs by then.
func (m *membership) begin(duties *duty.Duties) {
	m.node.begin(m.follow)
	m.node.begin(m.reconfigure)
	m.node.begin(m.introduce)
	m.node.begin(func(ctx context.Context) { m.announce(ctx, duties) })
	if m.node.config.Farm != "" {
		m.node.begin(m.keepFarmFile)
	}
}
