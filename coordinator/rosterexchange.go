package coordinator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A node that was offline while the members changed does not know the new members, so it refuses their
// connections. All the members that it does know may be gone. So each node sends the signed rosters
// (member lists) to its peers whenever it gets a new roster. A node without a leader resends them
// regularly. A removed node learns from the answers that it can stop.

// ErrRemoved means that the admin has removed this coordinator from the cluster.
var ErrRemoved = errors.New("this coordinator was removed from the cluster. To use the machine again, run gavel cluster join with a new invitation and an empty directory")

// removedName is the file that a node leaves in its directory when it learns of its removal.
const removedName = "removed"

// Removed reports whether the node in dir has stopped for good, because it was removed or is an old copy.
func Removed(dir string) bool {
	return exists(filepath.Join(dir, removedName)) || exists(filepath.Join(dir, oldCopyName))
}

// MarkRemoved writes the marker file that says that the node in dir was removed from the cluster. See Removed.
func MarkRemoved(dir string) error {
	return errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, removedName), nil, 0o600))
}

// Introduce implements gavelv1.MembershipServer.
func (e *membershipServer) Introduce(ctx context.Context, in *gavelv1.IntroduceRequest) (*gavelv1.IntroduceResponse, error) {
	caller, err := api.Authenticate(ctx, e.node.cluster, api.AudienceNode(e.self), time.Now())
	if err != nil {
		return nil, err
	}
	malformed := e.chain.Take(in.Rosters)
	if !e.chain.Names(caller) && !e.everJoined(caller) {
		return nil, status.Error(codes.PermissionDenied, "only coordinators of this cluster may call this method")
	}
	if malformed != nil {
		return nil, status.Error(codes.InvalidArgument, malformed.Error())
	}
	e.takeMoves(caller, in.Moves)
	current, listed := e.raft.Load().LeadsCurrent(), false
	_ = e.refresh() // the follow loop repeats the refresh and logs any error
	e.node.fsm.Read(func(s *raftfsm.State) { _, listed = s.Member(caller) })
	_, needed := e.node.links.Peer(caller)
	return &gavelv1.IntroduceResponse{Rosters: e.chain.Encode(), Dismissed: current && !listed && !needed, Retention: e.node.stores.keeper.Record(), Moves: e.knownMoves()}, nil
}

// everJoined reports whether an account belongs to a coordinator, including a
// removed candidate.
func (m *membership) everJoined(id build.ID) (joined bool) {
	m.node.fsm.Read(func(s *raftfsm.State) {
		a, ok := s.Account(id)
		joined = ok && a.Role == escrow.Coordinator
	})
	return joined
}

// introduce exchanges rosters with the peers until ctx ends or the leader dismisses this node.
func (m *membership) introduce(ctx context.Context) {
	shown := make(map[build.ID]int)   // how many rosters each peer has accepted
	told := make(map[build.ID]string) // the moves that each peer has accepted
	trouble := m.node.warner("cannot read the coordinators' new addresses")
	doubt := m.node.warner("a peer says that the farm was recovered without this coordinator, by a key that is not known here as the admin's; if that is true, stop this one for good")
	for {
		trouble(m.book.Reload()) // the follow loop applies it
		_, led := m.raft.Load().Leader()
		changed := m.node.links.Changed()
		self, others := m.node.links.Now()
		version := len(m.chain.Rosters())
		moves := string(m.knownMoves())
		failures := make([]error, len(others))
		answers := make([]*gavelv1.IntroduceResponse, len(others))
		var calls sync.WaitGroup
		for i, p := range others {
			if shown[p.ID] < version || told[p.ID] != moves || !led || self.Standing == members.Outside {
				calls.Go(func() { answers[i], failures[i] = m.introduceTo(ctx, p) })
			}
		}
		calls.Wait()
		if ctx.Err() == nil {
			m.reportContact(led, others, failures)
		}
		for i, a := range answers {
			if a == nil {
				continue
			}
			shown[others[i].ID] = version
			told[others[i].ID] = moves
			// Decide whether this node must stop. A peer's Dismissed flag alone is not enough: the newest roster must
			// also omit this node.
			var why error
			switch r := m.recoveryOf(others[i].ID, a); {
			case r != nil && m.isAdmin(r.Recovery.AdminKey):
				why = fmt.Errorf("the admin has recovered the farm from coordinator %s, so %w", others[i].Name, ErrRemoved)
			case r != nil:
				shown[others[i].ID] = -1 // ask this peer again
				doubt(fmt.Errorf("coordinator %s reports a farm recovery (id %x) that is not confirmed", others[i].Name, r.ID(m.node.cluster)))
			case a.Dismissed && build.MemberIndex(m.chain.Rosters().Newest(m.founders), m.self) < 0:
				why = ErrRemoved
			}
			if why != nil {
				_ = MarkRemoved(m.node.config.Dir) // if this fails, the peers report the removal again after a restart
				select {
				case m.node.failed <- why:
				case <-ctx.Done():
				}
				return
			}
		}
		if !retry.PauseOr(ctx, membersRest, changed) {
			return
		}
	}
}

// recoveryOf detects that the farm was recovered from the given peer, that is, restarted with that peer's data, without
// this node's knowledge. It then returns the roster (list of coordinators) that the recovery created, and otherwise
// nil.
//
// That roster can make this node stop. So recoveryOf accepts it only from the recovered coordinator itself. A roster
// that the peer merely passes on may come from a test restore of a backup.
func (m *membership) recoveryOf(peer build.ID, answer *gavelv1.IntroduceResponse) *build.Roster {
	var theirs build.Rosters
	if wire.Decode(answer.Rosters, &theirs) != nil {
		return nil
	}
	r, own := theirs.LastRecovery(), m.chain.Rosters().LastRecovery()
	if r == nil || r.CheckRecovery(m.node.cluster) != nil || r.Members[0].ID != peer || own != nil && own.Recovery.WallMillis >= r.Recovery.WallMillis {
		return nil
	}
	return r
}

// isAdmin reports whether a key is the admin key in this node's farm state. The answer may be out of date:
// a node that has had no leader since it started may not have applied the latest change of the admin key.
func (m *membership) isAdmin(key []byte) (is bool) {
	m.node.fsm.Read(func(s *raftfsm.State) {
		account, current, _ := s.KeyOwner(build.AccountID(key))
		is = current && account == build.AccountID(s.Genesis().AdminKey)
	})
	return is
}

// introduceTo exchanges rosters and new addresses with one peer. The answer is nil if it is unusable. The error is that of
// the call.
func (m *membership) introduceTo(ctx context.Context, p members.Peer) (*gavelv1.IntroduceResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	answer, err := gavelv1.NewMembershipClient(p.Conn).Introduce(ctx, &gavelv1.IntroduceRequest{Rosters: m.chain.Encode(), Moves: m.knownMoves()})
	if err != nil || m.chain.Take(answer.Rosters) != nil && m.recoveryOf(p.ID, answer) == nil {
		return nil, err
	}
	m.takeMoves(p.ID, answer.Moves)
	_ = m.refresh() // the follow loop repeats the refresh and logs any error
	return answer, nil
}
