package raftfsm

import (
	"cmp"
	"math"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// maxOrders is the maximum number of standing orders in a farm. It leaves room for a few orders per CI
	// job.
	maxOrders = 4 * maxJobs
	// maxOrdersEach limits the orders of one account. At the limit, a new order replaces the order that ended
	// earliest.
	maxOrdersEach = 256
)

// standingOrders holds the farm's standing orders. A standing order is an account's permission for
// coordinators to submit builds on its behalf. Users know it as a token.
type standingOrders struct {
	*basis
	rules *marketRules

	byID map[ID]*build.StandingOrder

	// Derived from the above; rebuilt at restore.
	byOwner  map[ID][]*build.StandingOrder // each list is unordered
	nextWall int64                         // no order is removed before this wall time
}

// StandingOrder returns an order that is still in the farm state. The order may have ended.
func (s *State) StandingOrder(id ID) (build.StandingOrder, bool) {
	if o := s.orders.order(id); o != nil {
		return *o, true
	}
	return build.StandingOrder{}, false
}

// StandingOrders returns an account's orders, oldest first. The admin gets the
// orders of all accounts.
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

// add adds a new order, if its name is free and there is room.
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

// endAll ends the orders of an account whose key can no longer submit.
func (os *standingOrders) endAll(owner ID) {
	for _, o := range os.byOwner[owner] {
		os.end(o)
	}
}

// removeAll forgets the orders of a closed account. The account must have no live builds.
func (os *standingOrders) removeAll(owner ID) {
	for _, o := range slices.Clone(os.byOwner[owner]) {
		os.remove(o)
	}
}

// submitted records that b was submitted under the order o. The build's budget counts against the order's
// spending limit until the build settles.
func (os *standingOrders) submitted(o *build.StandingOrder, b *build.Build) {
	b.Order = o.ID
	o.Builds++
	o.Held += b.Terms.Budget
	os.changed(o)
}

// settled adds a build's cost to its order, and frees the rest of the build's budget.
func (os *standingOrders) settled(b *build.Build) {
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
