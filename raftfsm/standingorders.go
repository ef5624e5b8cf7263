package raftfsm

import (
	"cmp"
	"math"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// maxOrders bounds the standing orders of a farm. Every CI job can have a few.
	maxOrders = 4 * maxJobs
	// maxOrdersEach bounds those of one account. At the bound a new order replaces the one that ended first.
	maxOrdersEach = 256
)

// standingOrders are the orders under which coordinators submit for accounts.
type standingOrders struct {
	*basis
	byID map[ID]*build.StandingOrder

	// Derived from the above; rebuilt at restore.
	byOwner  map[ID][]*build.StandingOrder // in any order
	nextWall int64                         // no order leaves earlier
}

// StandingOrder returns an order that has not left the farm state. It may have ended.
func (s *State) StandingOrder(id ID) (build.StandingOrder, bool) {
	if o := s.orders.order(id); o != nil {
		return *o, true
	}
	return build.StandingOrder{}, false
}

// StandingOrders returns an account's orders, or for the admin those of all accounts, oldest first.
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

// add takes a new order, if its name is free and there is room.
func (os *standingOrders) add(o *build.StandingOrder) build.Outcome {
	if os.byID[o.ID] != nil {
		return build.Refuse(build.CodeExists, "this request has opened an order before")
	}
	var oldest *build.StandingOrder // of those that may leave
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
			return build.Refuse(build.CodeBusy, "this account has %d tokens and the farm has %d, which is the limit: revoke one", len(own), len(os.byID))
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

// revoke ends an order for its owner or the admin. Its builds go on.
func (os *standingOrders) revoke(sender ID, m *build.RevokeOrder) build.Outcome {
	o := os.byID[m.Order]
	switch {
	case o == nil:
		return noSuchOrder()
	case sender != o.Owner && sender != os.adminID():
		return build.Refuse(build.CodeNotAllowed, "only its owner and the admin may revoke a token")
	}
	os.end(o)
	return build.Outcome{Subject: o.ID}
}

func noSuchOrder() build.Outcome {
	return build.Refuse(build.CodeRefused, "the farm has no such token, or it ended more than a day ago")
}

func (os *standingOrders) end(o *build.StandingOrder) {
	if !o.Ended(os.wall) {
		o.Revoked, o.UntilWallMillis = true, os.wall
		os.changed(o)
	}
}

// endAll ends the orders of an account whose key can no longer submit.
func (os *standingOrders) endAll(owner ID) {
	for _, o := range os.byOwner[owner] {
		os.end(o)
	}
}

// removeAll forgets the orders of an account that is closed. It has no live builds.
func (os *standingOrders) removeAll(owner ID) {
	for _, o := range slices.Clone(os.byOwner[owner]) {
		os.remove(o)
	}
}

// submitted holds the budget of a new build against an order's total.
func (os *standingOrders) submitted(o *build.StandingOrder, b *build.Build) {
	b.Order = o.ID
	o.Builds++
	o.Held += b.Terms.Budget
	os.changed(o)
}

// settled counts what a build has cost, and frees the rest of its budget.
func (os *standingOrders) settled(b *build.Build) {
	if o := os.byID[b.Order]; o != nil {
		o.Builds--
		o.Held -= b.Terms.Budget
		o.Spent += b.Cost()
		os.changed(o)
	}
}

// expire forgets the orders whose grace is over and whose builds have settled. It needs no ticks of its
// own, because a tick comes before the next command.
func (os *standingOrders) expire() {
	if os.wall < os.nextWall {
		return
	}
	os.nextWall = math.MaxInt64
	for _, o := range os.byID { // each is decided by itself: the order does not matter
		switch leaves := o.UntilWallMillis + build.OrderGraceMillis; {
		case o.Builds > 0:
		case os.wall >= leaves:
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
	for id, o := range os.byID { // sets, whatever the order
		os.byOwner[o.Owner] = append(os.byOwner[o.Owner], o)
		os.touch(kindOrder, id)
	}
}
