package service

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/peer"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Every proposed command stays in the transparency log, even if Apply refuses it. So the checks here run before Raft.

// checkAdmission decides whether a correctly signed command may be proposed. If `propose` is false, the outcome is the
// command's answer.
func (s *Server) checkAdmission(ctx context.Context, m *build.Command) (out build.Outcome, propose bool, err error) {
	judge := func() {
		s.FSM.Read(func(st *raftfsm.State) {
			if st.Holds(m.Sender) {
				out, propose = refuseHeld(st, m), false
			} else if st.ShutsOut(m.Sender) {
				out, propose = s.checkStranger(ctx, st, m)
			} else {
				out = checkNamedAccounts(st, m)
				propose = out.Code == build.Done
			}
		})
	}
	judge()
	if out.Code == build.Done {
		return out, propose, nil
	}
	if err := s.FollowLeader(ctx); err != nil { // the admin may just have admitted the account at another coordinator
		return out, false, err
	}
	judge()
	return out, propose, nil
}

// checkStranger checks a command from a key that the farm has not admitted. Such a key may only join with an
// invitation, reserve the token of a GitLab job, or open an account.
func (s *Server) checkStranger(ctx context.Context, st *raftfsm.State, m *build.Command) (out build.Outcome, propose bool) {
	var worker build.JoinWorker
	var coordinator build.Join
	var reservation build.TokenUse
	var open build.Open
	is := func(t build.Type, payload wire.Record) bool {
		return m.Type == t && wire.Decode(m.Payload, payload) == nil
	}
	switch {
	case is(build.TypeJoinWorker, &worker):
		out = st.CheckInvitation(&worker.Proof, escrow.Worker, m.Sender)
		return out, out.Code == build.Done
	case is(build.TypeJoin, &coordinator):
		out = st.CheckInvitation(&coordinator.Invitation, escrow.Coordinator, m.Sender)
		return out, out.Code == build.Done
	case is(build.TypeReserveToken, &reservation):
		out = checkReservation(st)
	case is(build.TypeOpen, &open):
		if _, opened := st.Account(m.Sender); opened {
			return st.CheckOpen(m.Sender, &open), false
		}
		out = checkOpening(st, m.Sender, &open)
	case m.Type == build.TypeRegister:
		out = build.Refuse(build.CodeNotAllowed, "this worker's key is not admitted: the admin must list it with its machine (gavel account admit OPERATOR --add KEY.pub=MACHINE), or invite the worker (gavel cluster invite --worker)")
	default:
		out = build.Refuse(build.CodeNotAllowed, "%s", notAdmitted(st, m.Sender))
	}
	if out.Code == build.Done {
		out = s.newcomers.count(st, m.Sender, sourceOf(ctx), s.now())
	}
	return out, out.Code == build.Done
}

// checkReservation refuses a token reservation unless the farm has a GitLab rule whose payer is admitted. It cannot
// check more, because the token is still secret, so a real reservation looks the same as an invented one.
func checkReservation(st *raftfsm.State) build.Outcome {
	out := build.Refuse(build.CodeNotAllowed, "the farm has no rule for GitLab jobs: the admin can add one with gavel ci add")
	for _, r := range st.CIRules() {
		if r.System != build.GitLab {
			continue
		}
		if !st.ShutsOut(r.Payer) {
			return build.Outcome{}
		}
		out = build.Refuse(build.CodeNotAllowed, "%s", payerNotAdmitted(st, r.Payer))
	}
	return out
}

func checkOpening(st *raftfsm.State, sender build.ID, m *build.Open) build.Outcome {
	if st.WaitingAccounts(maxWaitingAccounts) == maxWaitingAccounts {
		return build.Refuse(build.CodeNotAllowed, "%s. Open your account after that, because %d accounts wait for admission already", notAdmitted(st, sender), maxWaitingAccounts)
	}
	return st.CheckOpen(sender, m)
}

// checkNamedAccounts refuses an admin's command that adds an unadmitted account to a team, or makes it the payer of CI
// jobs. Anybody can open an account under a free name, so a name alone does not prove whose account it is.
func checkNamedAccounts(st *raftfsm.State, m *build.Command) build.Outcome {
	var team build.SetTeam
	var ci build.ChangeCIRule
	var named []build.ID
	switch {
	case m.Sender != build.AccountID(st.Genesis().AdminKey):
	case m.Type == build.TypeTeam && wire.Decode(m.Payload, &team) == nil && !team.Remove:
		named = team.Members.Accounts
	case m.Type == build.TypeCIRule && wire.Decode(m.Payload, &ci) == nil && !ci.Remove:
		named = []build.ID{ci.Rule.Payer}
	}
	for _, id := range named {
		if a, opened := st.Account(id); opened && st.ShutsOut(id) {
			return build.Refuse(build.CodeRefused, "the account %s is not admitted, and anybody could have opened it under that name: leave it out, or get the key from its owner and admit that key first (gavel account admit OPERATOR --add KEY.pub)", a.Name)
		}
	}
	return build.Outcome{}
}

// newcomers limits the rate of commands that this coordinator proposes for keys that are not admitted. A command stops
// counting once its sender is admitted, so honest CI jobs use none of the limit.
type newcomers struct {
	mu     sync.Mutex
	recent []newcomer
}

type newcomer struct {
	key    build.ID
	source netip.Prefix
	at     time.Time
}

// count records one command from a key that is not admitted. It refuses the command if the limit is reached.
func (n *newcomers) count(st *raftfsm.State, key build.ID, source netip.Prefix, now time.Time) build.Outcome {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.recent = slices.DeleteFunc(n.recent, func(c newcomer) bool { return now.Sub(c.at) >= strangerPeriod || !st.ShutsOut(c.key) })
	fromSource := 0
	for _, c := range n.recent {
		if c.source == source {
			fromSource++
		}
	}
	if fromSource >= maxStrangerCommands || len(n.recent) >= maxStrangerCommandsAll {
		return build.Refuse(build.CodeBusy, "this private farm has taken too many commands of keys that are not admitted: try again in %.0f minutes, or tell the farm's admin", strangerPeriod.Minutes())
	}
	n.recent = append(n.recent, newcomer{key, source, now})
	return build.Outcome{}
}

// sourceOf returns the caller's IPv4 address or IPv6 network. It is zero for a call without an IP address.
func sourceOf(ctx context.Context) netip.Prefix {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return netip.Prefix{}
	}
	from, _ := netip.ParseAddrPort(p.Addr.String())
	address := from.Addr().Unmap()
	source, _ := address.Prefix(min(address.BitLen(), 64)) // one machine may have a whole /64
	return source
}
