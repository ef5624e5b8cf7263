package attack

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file says which time and which maximum price a build states. Honest requesters choose them as package
// internal/protocol/buildsize does.

const (
	// declaredFirst is the value of work, declared, with which every build of a stranger is its command's first.
	declaredFirst = 0
	// defaultTimeoutMillis is the timeout of an action that names none.
	defaultTimeoutMillis = 600_000
	// firstGuessMillis is what a first build declares, except in a spot pool that pays by time.
	firstGuessMillis = 60_000
)

// declare returns a declared run time in milliseconds, which is the given percentage of the true run time.
func (l *workload) declare(percent int64) int64 { return max(1, l.millis*percent/100) }

// firstBuilds reports whether the honest requesters do not know how long their commands take.
func (l *workload) firstBuilds() bool { return l.work.arg("declared") == declaredFirst }

// waitsInFirstBuilds reports whether s makes a worker hold its result back until the limit of a first build that is paid
// by time.
func (s Strategy) waitsInFirstBuilds(f Farm) bool {
	l := workloadOf(f, s.scene())
	waits := func(m Move) bool { return m.Verb == Commit && m.arg("after") < afterRun }
	return l.pool.PaysByTime() && l.firstBuilds() && slices.ContainsFunc(s, waits)
}

// strangersMillis returns the run time that honest requesters declare.
func (l *workload) strangersMillis() int64 {
	if l.firstBuilds() {
		return l.firstMillis()
	}
	return l.declare(l.work.arg("declared"))
}

// firstMillis returns the run time that a command's first build declares.
func (l *workload) firstMillis() int64 {
	if l.timedSpot() { // the limit is then the timeout, so the build runs once
		return defaultTimeoutMillis / int64(l.pool.Rate.Multiple)
	}
	return firstGuessMillis
}

// strangersTerms returns the parts of an honest requester's terms that depend on the pool.
func (l *workload) strangersTerms() build.Terms {
	return l.termsFor(maxPrice*l.scale, l.strangersMillis())
}

// termsFor returns the parts of a build's terms that depend on the pool. price is the most that the requester pays for
// a run of the true duration. A pool that pays by time gets the default maximum price instead, which follows from
// declaredMillis.
func (l *workload) termsFor(price escrow.Credits, declaredMillis int64) build.Terms {
	t := build.Terms{Pool: poolName, ActionBytes: 100, Platform: build.PlatformHost, TimeoutMillis: defaultTimeoutMillis, SamplePPM: 1_000_000, Reserve: price}
	switch {
	case l.pool.Batch.Metered:
		t.TimeoutMillis, t.Reserve = meteredRuns*l.millis, meteredRuns*price
	case l.pool.Lane == build.LaneRate:
		t.TimeoutMillis = max(t.TimeoutMillis, 10*l.millis)
	}
	if l.sized() || l.pool.PaysByTime() || l.spotRate > 0 {
		t.Size = l.sizeFor(min(declaredMillis, t.TimeoutMillis))
	}
	if l.pool.PaysByTime() {
		t.Reserve = l.pool.Rate.Most(&t)
	}
	return t
}

// termsOf is termsFor with the maximum price that the requester of o has chosen.
func (p *play) termsOf(o *buildRequest) build.Terms {
	tight := o.job.ours && p.terms.arg("budget") == budgetLeast || !o.job.ours && p.demand.arg("price") == priceTight
	if tight && !p.pool.PaysByTime() {
		return p.termsFor(min(o.price, p.tightPrice()), o.declaredMillis)
	}
	t := p.termsFor(o.price, o.declaredMillis)
	r := &p.pool.Rate
	switch {
	case !p.timedSpot():
	case tight && o.job.ours: // the least that the farm takes
		t.Reserve = r.Cost(r.ValidatorRate, t.Size, t.Size.Millis)
	case tight: // the least that the client sends
		t.Reserve = r.Cost(r.ValidatorRate, t.Size, t.Size.Millis*5/4)
	case !o.job.needed:
		t.Reserve = o.price
	}
	return t
}

// tightPrice returns a maximum price that is just above the honest bids in a pool with flat prices. These include a
// sixth of a validator's margin.
func (l *workload) tightPrice() escrow.Credits { return (7*l.cost + max(credit, 2*l.cost)) / 6 }

// stopped reports whether the honest requesters declare so short a run time that their builds hit the pool's time
// limit, which follows from that declaration.
func (l *workload) stopped() bool {
	t := l.strangersTerms()
	return l.millis > l.pool.LimitMillis(&t)
}
