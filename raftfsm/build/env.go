package build

import (
	"fmt"

	"gavel/raftfsm/escrow"
)

// Env is the part of the farm state that a state transition may use besides its own build. A transition may change the
// ledger, the workers, the market and other builds through it. The rules, the time and the parameters stay the same
// while one command is applied.
type Env struct {
	Cluster      ID
	Rules        Rules // for builds that begin now; a build keeps the rules under which it began
	LeaseMillis  int64 // for builds that begin now, as Build.LeaseMillis
	Now          int64 // farm milliseconds
	Params       *Params
	Pool         *Pool
	Ledger       *escrow.Ledger
	Treasury     ID
	Coordinators []Coordinator // the build's roster, sorted by id
	// Prices are the prices of Pool. Farm holds the parameters from the genesis. PoolOf returns a build's pool, with the
	// prices under which that build was submitted.
	Prices Prices
	Farm   *Params
	PoolOf func(*Build) *Pool
	// Profile is the sandbox profile for builds that begin now. Sandbox returns a worker's description of its own sandbox.
	Profile Profile
	Sandbox func(worker ID) Sandbox
	// Worker returns a worker that the caller may modify, or nil if there is none.
	Worker func(ID) *Worker
	// Peek returns a worker for reading only, or nil if there is none.
	Peek func(ID) *Worker
	// Workers returns the workers that serve the pool, sorted by id.
	Workers func() []*Worker
	// ByDomain returns the pool's workers, sorted by their independent party (domain) and then by id. If ByDomain is nil,
	// Workers is used instead, which is slower.
	ByDomain func() []*Worker
	// Market is the pool's market. Code that changes the market's main record must call Touch. Code that changes a part
	// with a record of its own must call TouchPart.
	Market    *Market
	Touch     func()
	TouchPart func(part Part, name ID)
	// Operator returns the operator under which an account was admitted, or "".
	Operator func(account ID) string
	// Unbonding is how much of a worker's held stake is being withdrawn.
	Unbonding func(worker ID) escrow.Credits
	// PayingOut returns how much of a worker's held credits belongs to its open payouts, and so is not stake. A nil
	// function means 0.
	PayingOut func(worker ID) escrow.Credits
	// Reserved returns the workers that have a lease in any pool, running or to come.
	Reserved func() map[ID]bool
	// Owe records that a worker owes an amount to the treasury. Owed returns the worker's total debt. Nil functions mean
	// that there are no debts.
	Owe  func(worker ID, amount escrow.Credits)
	Owed func(worker ID) escrow.Credits
	// Accepts returns the largest stake that a worker is willing to put at risk for one build. A nil function means that no
	// worker has a limit.
	Accepts func(worker ID) escrow.Credits
	// StatedRate returns the price of a core-second that a worker has registered, or 0. A nil function means that no
	// worker has registered one.
	StatedRate func(worker ID) escrow.Credits
	// Kind returns a worker's machine kind, or "". A nil function means that the farm has no machine kinds.
	Kind func(worker ID) string
	// Architecture returns a pool's architecture, or "" if it has none. A nil function means that no pool has one. The
	// result for Pool is cached in architecture.
	Architecture func(*Pool) string
	architecture *string
	// Suspended reports whether a worker is suspended from work in private pools. A nil function means that no worker is
	// suspended.
	Suspended func(worker ID) bool
	// Gone reports whether a worker has announced its shutdown or missed a roll call, or its record has expired. A nil
	// function means that no worker is gone.
	Gone func(worker ID) bool
	// Sickness returns the health that a worker has last reported. A nil function means that all workers are healthy.
	Sickness func(worker ID) Sickness
	// Defer returns the deadline until which a worker's next rebuild may wait for idle time, or false if the backlog is
	// full. A nil function means that no rebuild may wait.
	Defer func(worker ID) (until int64, ok bool)
	// Outlook returns the workers that may still join the pool or return to it. A nil function means that there are none.
	Outlook func() Outlook
	// census caches the count of parties for each machine kind, for the lifetime of the Env.
	census *Census
	// Sold records the price that was paid for a build. Sales returns the prices that were recently paid for builds on the
	// pool's workers. Nil functions mean that no sales are recorded.
	Sold  func(Sale)
	Sales func() []Sale
	// Waiting returns the builds in the pool's queue, in queue order. Committed returns the builds whose validators are not
	// drawn yet, oldest first. Callers must not change these builds.
	Waiting   func() []*Build
	Committed func() []*Build
	// BuildsOf returns live builds, among them all those in which a worker has an assignment. Callers must not change them.
	BuildsOf func(worker ID) []*Build
	// fields caches the eligible workers for each group of builds with equal requirements. The method kindField fills it,
	// and it lasts as long as the Env.
	fields map[kind]kindField
	// Build returns a live build of the pool that the caller may modify, or nil if there is none. After the transition, the
	// state machine updates its indexes for every build that Build has returned.
	Build func(ID) *Build
}

func (e *Env) house() bool { return e.Pool.Lane == LaneHouse }

// must panics if err is not nil. It is used for errors, such as the ledger's, that the caller's own checks should have
// ruled out.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("build: broken invariant: %v", err))
	}
}

// engage increments a worker's count of assignments. release decrements it.
func (e *Env) engage(id ID) {
	if w := e.Worker(id); w != nil {
		w.Engaged++
	}
}

func (e *Env) release(id ID) {
	if w := e.Worker(id); w != nil && w.Engaged > 0 {
		w.Engaged--
	}
}

// forTerms returns the Env for a build with terms t. It differs from e only in a pool that pays by time, where the fees
// depend on the build's size.
func (e *Env) forTerms(t *Terms) *Env {
	if !e.Pool.PaysByTime() {
		return e
	}
	own := *e
	own.Params, own.fields = e.Params.For(e.Pool, t), nil
	return &own
}

// forBuild returns an Env with the pool and the prices under which b was submitted. A market transition must use it for
// each build that it prices or settles.
func (e *Env) forBuild(b *Build) *Env {
	if b.Prices == e.Prices && !e.Pool.timedAuctions() { // there the fees depend on the build, and an older build has flat ones
		return e
	}
	own := *e
	own.Pool, own.Prices, own.fields = e.PoolOf(b), b.Prices, nil
	own.Params = e.Farm.For(own.Pool, &b.Terms)
	return &own
}
