package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/status"

	"gavel/coordinator/members"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// openMoves reads the moves that the node knows, and signs its own.
func (m *membership) openMoves(signer *keys.Signer) (err error) {
	c := &m.node.config
	if m.book, err = members.OpenAddressBook(c.Dir); err != nil {
		return err
	}
	m.ownMove, err = m.book.SignOwnMove(m.farm(), m.self, c.Addresses(), signer.Sign)
	return err
}

func (m *membership) farm() members.Farm {
	return members.Farm{Cluster: m.node.cluster, Recovery: m.chain.Rosters().RecoveryID(m.node.cluster)}
}

// knownMoves returns the coordinators' new addresses for a peer, with this node's own.
func (m *membership) knownMoves() []byte { return m.book.Encode(m.self, m.ownMove) }

// takeMoves adds the new addresses that a peer has sent. A coordinator that was removed has no say. The node stops for
// good if it is an old copy of a coordinator that has moved.
//
// A coordinator's id is the digest of its key. So the machine that replaces a coordinator has other moves, also under the
// same name.
func (m *membership) takeMoves(from build.ID, raw []byte) {
	if p, known := m.node.links.Peer(from); !known || p.Standing == members.Leaving {
		return
	}
	known := slices.Clone(m.chain.Rosters().Newest(m.founders))
	m.node.fsm.Read(func(s *raftfsm.State) {
		for _, l := range s.Members() {
			known = append(known, l.Coordinator)
		}
	})
	err := m.book.Take(m.farm(), known, m.self, from, raw)
	if errors.Is(err, members.ErrOldCopy) {
		_ = markOldCopy(m.node.config.Dir) // if this fails, the peers report the move again after a restart
		select {
		case m.node.failed <- err:
		default: // the node is already stopping
		}
	} else if err != nil {
		m.node.log.Warn("cannot keep the coordinators' new addresses", "error", err)
	}
}

// reportContact records whether this node is cut off. A node without a leader has called all its peers, and failures[i]
// is the error of others[i].
func (m *membership) reportContact(led bool, others []members.Peer, failures []error) {
	var why []string
	for i, err := range failures {
		if err != nil {
			why = append(why, fmt.Sprintf("%s at %s: %s", others[i].Name, others[i].Address, status.Convert(err).Message()))
		}
	}
	if led || len(others) == 0 || len(why) < len(others) {
		m.contact.Reached()
		return
	}
	m.contact.Failed("no other coordinator answers (" + strings.Join(why, "; ") + "). It keeps trying")
}
