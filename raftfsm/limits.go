package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// stakeLimit is the largest stake that a worker puts at risk for one build.
type stakeLimit struct {
	Worker ID
	Most   escrow.Credits
}

// Code is the canonical encoding.
func (l *stakeLimit) Code(c *wire.Coder) {
	c.Bytes32(&l.Worker)
	l.Most.Code(c)
}

// limit sets a worker's stake limit. A limit of 0 removes it.
func (ps *participants) limit(w *build.Worker, m *build.Limit) build.Outcome {
	if m.Most < 0 || !m.Most.Valid() {
		return build.Refuse(build.CodeMalformed, "the limit is %s credits, want at least 0", m.Most)
	}
	if m.Most == 0 {
		delete(ps.limits, w.ID)
	} else {
		ps.limits[w.ID] = &stakeLimit{w.ID, m.Most}
	}
	ps.touch(kindLimit, w.ID)
	return build.Outcome{Subject: w.ID}
}

// accepts returns the largest stake that a worker puts at risk for one build.
func (ps *participants) accepts(worker ID) escrow.Credits {
	if l := ps.limits[worker]; l != nil {
		return l.Most
	}
	return escrow.MaxCredits
}

func (ps *participants) codeLimits(c *wire.Coder) {
	codeByID(c, &ps.limits, MaxAccounts, func(l *stakeLimit) ID { return l.Worker })
}
