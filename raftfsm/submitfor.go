package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// applyOrder applies the commands of standing orders. `known` is false for other commands, and for
// all commands before RuleStandingOrders.
func (s *State) applyOrder(m *build.Command) (out build.Outcome, known bool) {
	if !s.Rules().Has(build.RuleStandingOrders) {
		return out, false
	}
	switch m.Type {
	case build.TypeOpenOrder:
		return decoded(m, func(p *build.OpenOrder) build.Outcome { return s.openOrder(m.Sender, m.Request, p) }), true
	case build.TypeRevokeOrder:
		return decoded(m, func(p *build.RevokeOrder) build.Outcome { return s.orders.revoke(m.Sender, p) }), true
	case build.TypeSubmitFor:
		return decoded(m, func(p *build.SubmitFor) build.Outcome { return s.submitFor(m.Sender, m.Request, p) }), true
	}
	return out, false
}

// openOrder opens a standing order, if the owner is allowed to submit to the order's pool.
func (s *State) openOrder(owner ID, request [16]byte, m *build.OpenOrder) build.Outcome {
	o := m.Order
	pool, out := s.poolFor(owner, o.Pool, false)
	if out.Code != build.Done {
		return out
	}
	if err := m.Validate(pool); err != nil {
		return build.Refuse(build.CodeRefused, "%v", err)
	}
	switch a, _ := s.ledger.Account(owner); {
	case o.Name != "" && !ValidName(o.Name):
		return build.Refuse(build.CodeMalformed, "a token name must have 1 to 64 letters, digits, dots, dashes or underscores, and no dot or dash at the start")
	case a.Role != escrow.Requester && a.Role != escrow.Admin:
		return build.Refuse(build.CodeNotAllowed, "only a requester may create a token, but %q has the role %v", a.Name, a.Role)
	case pool.Lane != build.LaneHouse && a.Available == 0: // opening an account is free, so without this check anybody could fill the table of orders
		return build.Refuse(build.CodeFunds, "the account %s has no credits available: add some before you make a token", a.Name)
	}
	o.ID, o.Owner = build.OrderID(s.cluster, owner, request), owner
	o.OpenedWallMillis, o.UntilWallMillis = s.wall, s.wall+m.LifeMillis
	if j, ok := s.jobs.job(owner); ok {
		o.UntilWallMillis = min(o.UntilWallMillis, j.UntilWallMillis)
	}
	return s.orders.add(&o)
}

// SubmissionFor is like State.Submission, but checks a build that a coordinator submits on an account's
// behalf, under a standing order.
func (s *State) SubmissionFor(sender ID, request [16]byte, m *build.SubmitFor) Submission {
	o := s.orders.order(m.Order)
	switch {
	case s.ShareIndex(sender) == 0:
		return Submission{Outcome: build.Refuse(build.CodeNotAllowed, "only a coordinator may submit under a standing order")}
	case o == nil:
		return Submission{Outcome: noSuchOrder()}
	}
	return s.judge(o.Owner, request, &m.Terms, func() build.Outcome { return s.checkSubmitFor(o, &m.Terms) })
}

func (s *State) checkSubmitFor(o *build.StandingOrder, t *build.Terms) build.Outcome {
	if o.Ended(s.wall) && (!o.Early || s.wall >= o.UntilWallMillis+build.OrderGraceMillis) {
		return build.Refuse(build.CodeNotAllowed, "the token has expired or was revoked: make a new one with gavel keys token")
	}
	pool, _ := s.markets.pool(o.Pool)
	table := s.Platforms()
	to, ok := s.markets.pool(t.Pool)
	if !ok {
		to = pool // t.Pool does not exist; checkSubmit reports that below
	}
	params, ceiling := &s.genesis.Params, s.markets.change(to.Name).Ceilings[o.ID]
	if ceiling.Set && params.Prices(to).Above(ceiling) {
		return build.Refuse(build.CodeNotAllowed, "the fees of pool %s have risen since the token was made: see gavel pool show %[1]s, and make a new token with gavel keys token", to.Name)
	}
	if err := o.Covers(t, params, s.markets.change(pool.Name).Ceilings[o.ID].In(pool), ceiling.In(to), &table); err != nil {
		return build.Refuse(build.CodeRefused, "%v", err)
	}
	if pool.Lane == build.LaneHouse && to.Lane != build.LaneHouse {
		return build.Refuse(build.CodeRefused, "the standing order is for the private pool %s, but the build's pool %s has prices", o.Pool, t.Pool)
	}
	switch left := o.Total - o.Spent; {
	case t.Budget > left:
		return build.Refuse(build.CodeFunds, "the token has %s of its %s credits left, but this action may cost %s: make a new token with gavel keys token --total CREDITS", left, o.Total, t.Budget)
	case t.Budget > left-o.Held:
		return build.Refuse(build.CodeFunds, "running builds hold %s of the %s credits that the token has left, and this action may cost %s: lower Bazel's --jobs, or make a token with a larger --total", o.Held, left, t.Budget)
	}
	return s.checkSubmit(o.Owner, t, o.Early)
}

func (s *State) submitFor(sender ID, request [16]byte, m *build.SubmitFor) build.Outcome {
	judged := s.SubmissionFor(sender, request, m)
	if !judged.makesBuild() {
		return judged.Outcome
	}
	o := s.orders.order(m.Order)
	return s.take(o.Owner, request, &m.Terms, o)
}

// OnBehalf returns the id that counts as a command's sender for request quotas and duplicate detection.
// This is normally m.Sender. If a coordinator submits under a standing order, it is the order's id. That
// way one busy order cannot use up the coordinator's quota, and a request that is retried at another
// coordinator is recognised as a duplicate.
func (s *State) OnBehalf(m *build.Command) ID {
	var p build.SubmitFor
	if m.Type == build.TypeSubmitFor && s.ShareIndex(m.Sender) != 0 && wire.Decode(m.Payload, &p) == nil {
		return p.Order
	}
	return m.Sender
}
