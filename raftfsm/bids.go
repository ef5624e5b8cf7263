package raftfsm

import (
	"gavel/raftfsm/build"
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

// answerAuctions applies the answers of a joint command, and returns their codes in the outcome's Subject.
func (s *State) answerAuctions(w *build.Worker, m *build.Joint) (out build.Outcome) {
	for i, a := range m.Answers {
		out.Subject[i] = byte(s.answerAuction(w, &build.Command{Type: a.Type, Payload: a.Payload}).Code)
	}
	return out
}
