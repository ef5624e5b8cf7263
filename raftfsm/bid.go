package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// answerAuction applies a worker's bid, pass or reveal.
func (s *State) answerAuction(w *build.Worker, m *build.Command) build.Outcome {
	switch {
	case m.Type == build.TypeBid:
		return decoded(m, func(p *build.PlaceBid) build.Outcome {
			return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome { return b.Bid(e, w, p) })
		})
	case m.Type == build.TypePass && s.Rules().Has(build.RuleEarlyClose):
		return decoded(m, func(p *build.Pass) build.Outcome {
			return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome { return b.Pass(e, w, p) })
		})
	case m.Type == build.TypeReveal:
		return decoded(m, func(p *build.Reveal) build.Outcome {
			return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome { return b.Reveal(e, w.ID, p) })
		})
	}
	return build.Refuse(build.CodeMalformed, "unknown %v", m.Type)
}

// answerAuctions applies the bids, passes and reveals that a worker sent together in one command. Byte i of the
// outcome's Subject is the result code of answer i.
func (s *State) answerAuctions(w *build.Worker, m *build.Joint) (out build.Outcome) {
	for i, a := range m.Answers {
		out.Subject[i] = byte(s.answerAuction(w, &build.Command{Type: a.Type, Payload: a.Payload}).Code)
	}
	return out
}

// AuctioneerDuties lists a coordinator's current duties in the auctions for
// which it was drawn as auctioneer.
func (s *State) AuctioneerDuties(coordinator ID) []build.Auctioneer {
	var out []build.Auctioneer
	for _, b := range s.builds.coordinated() {
		if act, ok := b.Act(); ok && b.Auctioneer == coordinator {
			out = append(out, build.Auctioneer{Build: b.ID, Auction: b.Auction(), Act: act})
		}
	}
	return out
}

// Unhurried reports whether the commands may be delayed briefly, to be batched with later commands, because they would
// not advance any build to its next step. That is true for starts and heartbeats, and for bids, passes and reveals in
// auctions that still wait for other workers. No command's outcome depends on the result.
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
		e := s.readOnlyEnv(s.PoolOf(b))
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
