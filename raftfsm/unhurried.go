package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Unhurried reports whether no build would get to its next step by these commands, so that they can wait a moment for others.
// That is so for starts and heartbeats, and for answers to auctions that still lack other answers. No outcome depends on it.
func (s *State) Unhurried(commands []build.Command) bool {
	answers := map[ID]int{} // by build
	for i := range commands {
		if !countAnswers(answers, commands[i].Type, commands[i].Payload) {
			return false
		}
	}
	for _, id := range wire.SortedKeys(answers, wire.Compare32) {
		b := s.builds.liveBuild(id)
		if b == nil {
			return false
		}
		e := s.reading(s.PoolOf(b))
		_, e.Coordinators = s.RosterOf(id)
		if answers[id] >= b.AwaitedAnswers(e) {
			return false
		}
	}
	return true
}

// countAnswers adds a command's bids, passes and reveals to the counts of their builds. It returns false if the command is
// neither such an answer, nor a start, nor a heartbeat.
func countAnswers(answers map[ID]int, kind build.Type, payload []byte) bool {
	switch kind {
	case build.TypeStart, build.TypeHeartbeat:
		return true
	case build.TypeBid, build.TypePass, build.TypeReveal:
		if len(payload) < len(ID{}) {
			return false
		}
		answers[ID(payload)]++ // each of them begins with its build
		return true
	case build.TypeJoint:
		var m build.Joint
		ok := wire.Decode(payload, &m) == nil
		for _, a := range m.Answers {
			ok = ok && countAnswers(answers, a.Type, a.Payload)
		}
		return ok
	}
	return false
}
