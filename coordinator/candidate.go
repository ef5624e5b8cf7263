package coordinator

import (
	"context"
	"fmt"

	"gavel/coordinator/farmtasks"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
)

// copyTask is one kind of data that a candidate must copy from the members
// before it becomes a member.
type copyTask struct {
	what string // such as "the blobs"
	copy func(context.Context) error
}

// addCandidateCopy registers data that the node must copy if it is a candidate. Call it while the node
// starts. The copy function runs after the node has caught up with Raft's log, and is retried until it
// returns nil.
func (n *node) addCandidateCopy(what string, copy func(context.Context) error) {
	n.copies = append(n.copies, copyTask{what, copy})
}

// announce reports to the farm until ctx ends. If this node is a candidate, announce copies the members'
// data and then reports that the node is ready. If the node is already a member, announce reports the
// node's addresses when they differ from those in the farm state, but only once the membership has changed
// or begun to change.
func (m *membership) announce(ctx context.Context, duties *farmtasks.Duties) {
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

// startLoops starts the membership loops. Raft must already be running.
func (m *membership) startLoops(duties *farmtasks.Duties) {
	m.node.startLoop(m.follow)
	m.node.startLoop(m.reconfigure)
	m.node.startLoop(m.introduce)
	m.node.startLoop(func(ctx context.Context) { m.announce(ctx, duties) })
	if m.node.config.Farm != "" {
		m.node.startLoop(m.keepFarmFile)
	}
}
