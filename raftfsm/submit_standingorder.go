package raftfsm

import (
	"cmp"
	"math"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

const (
	// maxOrders is the maximum number of standing orders in a farm. It leaves room for a few orders per CI
	// job.
	maxOrders = 4 * maxJobs
	// maxOrdersEach limits the number of standing orders of one account. At the limit, a new order replaces the order that
	// ended earliest and has no unsettled builds. If there is none, the new order is refused.
	maxOrdersEach = 256
)

// standingOrders holds the farm's standing orders. A standing order is an account's permission for
// coordinators to submit builds on its behalf. Users know it as a token.
type standingOrders struct {
	*basis
	rules *marketRules

	byID map[ID]*build.StandingOrder

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	byOwner  map[ID][]*build.StandingOrder // each list is unordered
	nextWall int64                         // no order is removed before this wall time
}

// StandingOrder returns a standing order (an account's permission for coordinators to submit its builds) that is still
// in the farm state. The order may have ended.
func (s *State) StandingOrder(id ID) (build.StandingOrder, bool) {
	if o := s.orders.order(id); o != nil {
		return *o, true
	}
	return build.StandingOrder{}, false
}

// StandingOrders returns an account's standing orders, oldest first. For the admin's account it returns the orders of
// all accounts.
func (s *State) StandingOrders(account ID) []build.StandingOrder { return s.orders.seenBy(account) }

func (os *standingOrders) order(id ID) *build.StandingOrder { return os.byID[id] }

func (os *standingOrders) seenBy(account ID) (list []build.StandingOrder) {
	for _, o := range os.byID { // sorted below
		if o.Owner == account || account == os.adminID() {
			list = append(list, *o)
		}
	}
	slices.SortFunc(list, func(a, b build.StandingOrder) int {
		return cmp.Or(cmp.Compare(a.OpenedWallMillis, b.OpenedWallMillis), wire.Compare32(a.ID, b.ID))
	})
	return list
}

// add adds a new standing order. It refuses the order if one of the owner's active orders has the same name. At a limit
// on orders, add removes one of the owner's ended orders to make room, or refuses if it can remove none.
func (os *standingOrders) add(o *build.StandingOrder) build.Outcome {
	if os.byID[o.ID] != nil {
		return build.Refuse(build.CodeExists, "this request has already created a standing order")
	}
	var oldest *build.StandingOrder // the oldest order that may be removed
	own := os.byOwner[o.Owner]
	for _, x := range own {
		switch ended := x.Ended(os.wall); {
		case !ended && o.Name != "" && x.Name == o.Name:
			return build.Refuse(build.CodeExists, "this account has a token named %s already: give another --name, or revoke that token", o.Name)
		case ended && x.Builds == 0 && (oldest == nil || cmp.Or(cmp.Compare(x.UntilWallMillis, oldest.UntilWallMillis), wire.Compare32(x.ID, oldest.ID)) < 0):
			oldest = x
		}
	}
	if len(own) >= maxOrdersEach || len(os.byID) >= maxOrders {
		if oldest == nil {
			return build.Refuse(build.CodeBusy, "too many tokens exist (%d of this account, %d in total): revoke one", len(own), len(os.byID))
		}
		os.remove(oldest)
	}
	os.byID[o.ID], os.byOwner[o.Owner] = o, append(os.byOwner[o.Owner], o)
	os.changed(o)
	return build.Outcome{Subject: o.ID}
}

func (os *standingOrders) changed(o *build.StandingOrder) {
	os.touch(kindOrder, o.ID)
	if o.Builds == 0 {
		os.nextWall = min(os.nextWall, o.UntilWallMillis+build.OrderGraceMillis)
	}
}

func (os *standingOrders) remove(o *build.StandingOrder) {
	delete(os.byID, o.ID)
	os.byOwner[o.Owner] = slices.DeleteFunc(os.byOwner[o.Owner], func(x *build.StandingOrder) bool { return x == o })
	if len(os.byOwner[o.Owner]) == 0 {
		delete(os.byOwner, o.Owner)
	}
	os.touch(kindOrder, o.ID)
}

// revoke ends an order at the request of its owner or the admin. The order's
// builds continue.
func (os *standingOrders) revoke(sender ID, m *build.RevokeOrder) build.Outcome {
	o := os.byID[m.Order]
	switch {
	case o == nil:
		return noSuchOrder()
	case sender != o.Owner && sender != os.adminID():
		return build.Refuse(build.CodeNotAllowed, "only the token's owner or the admin may revoke a token")
	}
	os.end(o)
	return build.Outcome{Subject: o.ID}
}

func noSuchOrder() build.Outcome {
	return build.Refuse(build.CodeRefused, "the farm has no such token, or the token ended more than a day ago")
}

func (os *standingOrders) end(o *build.StandingOrder) {
	// An order that has expired is revoked too, because it would work again if the clock went back.
	if !o.Ended(os.wall) || !o.Revoked && os.rules.stored().Has(build.RuleJumpsEndNothing) {
		o.Revoked, o.UntilWallMillis = true, min(o.UntilWallMillis, os.wall)
		os.changed(o)
	}
}

// endAll ends all standing orders of an account whose key can no longer submit builds.
func (os *standingOrders) endAll(owner ID) {
	for _, o := range os.byOwner[owner] {
		os.end(o)
	}
}

// removeAll deletes all standing orders of a closed account. The account must have no live builds.
func (os *standingOrders) removeAll(owner ID) {
	for _, o := range slices.Clone(os.byOwner[owner]) {
		os.remove(o)
	}
}

// recordSubmitted records that b was submitted under the order o. The build's budget counts against the order's
// spending limit until the build settles.
func (os *standingOrders) recordSubmitted(o *build.StandingOrder, b *build.Build) {
	b.Order = o.ID
	o.Builds++
	o.Held += b.Terms.Budget
	os.changed(o)
}

// recordSettled adds a settled build's cost to the spending of its standing order, and releases the rest of the build's
// budget.
func (os *standingOrders) recordSettled(b *build.Build) {
	if o := os.byID[b.Order]; o != nil {
		o.Builds--
		o.Held -= b.Terms.Budget
		o.Spent += b.Cost()
		os.changed(o)
	}
}

// expire deletes the orders whose grace period is over and whose builds have settled. It runs on each tick
// (the command that advances the farm's clock). No tick is scheduled just for this purpose, because a tick
// precedes the next command anyway.
func (os *standingOrders) expire(passed int64) {
	if passed < os.nextWall {
		return
	}
	os.nextWall = math.MaxInt64
	for _, o := range os.byID { // orders are independent, so the order of iteration does not matter
		switch leaves := o.UntilWallMillis + build.OrderGraceMillis; {
		case o.Builds > 0:
		case passed >= leaves:
			os.remove(o)
		default:
			os.nextWall = min(os.nextWall, leaves)
		}
	}
}

func (os *standingOrders) record(k recordKey) wire.Record { return recordIn(os.byID, k.id) }

func (os *standingOrders) codeAll(c *wire.Coder) {
	codeByID(c, &os.byID, maxOrders, func(o *build.StandingOrder) ID { return o.ID })
}

func (os *standingOrders) rebuild() {
	os.byOwner, os.nextWall = map[ID][]*build.StandingOrder{}, math.MinInt64
	for id, o := range os.byID { // the loop only fills unordered collections, so the iteration order does not matter
		os.byOwner[o.Owner] = append(os.byOwner[o.Owner], o)
		os.touch(kindOrder, id)
	}
}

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
	case m.Terms.Replaces != ID{}:
		return Submission{Outcome: refuseTry()}
	case s.ShareIndex(sender) == 0:
		return Submission{Outcome: build.Refuse(build.CodeNotAllowed, "only a coordinator may submit under a standing order")}
	case o == nil:
		return Submission{Outcome: noSuchOrder()}
	}
	return s.classifySubmission(o.Owner, request, &m.Terms, func() build.Outcome { return s.checkSubmitFor(o, &m.Terms) })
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
	params, ceiling := &s.genesis.Params, s.markets.changesOf(to.Name).Ceilings[o.ID]
	if ceiling.Set && s.pricesOf(to).Above(ceiling) {
		return build.Refuse(build.CodeNotAllowed, "the fees of pool %s have risen since the token was made: see gavel pool show %[1]s, and make a new token with gavel keys token", to.Name)
	}
	if err := o.Covers(t, params, s.markets.changesOf(pool.Name).Ceilings[o.ID].In(pool), ceiling.In(to), &table, s.SpotRate(to)); err != nil {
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
	return s.createBuild(o.Owner, request, &m.Terms, o)
}

// OnBehalf returns the id that counts as a command's sender for request quotas and duplicate detection.
// This is normally m.Sender. If a coordinator submits under a standing order, it is the order's id. That
// way one busy order cannot use up the coordinator's quota, and a request that is retried at another
// coordinator is recognised as a duplicate.
func (s *State) OnBehalf(m *build.Command) ID {
	var p build.SubmitFor
	if m.Type == build.TypeSubmitFor && s.ShareIndex(m.Sender) != 0 && wire.Decode(m.Payload, &p) == nil && p.Terms.Replaces == (ID{}) { // see refuseTry
		return p.Order
	}
	return m.Sender
}
