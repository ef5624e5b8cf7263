package build

import (
	"fmt"

	"gavel/raftfsm/escrow"
)

// Env is what a transition may use beside its build. While one command is applied, only
// the ledger and the workers change.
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
	// Prices are those of Pool, Farm are the constants of the genesis, and PoolOf returns a build's pool with the build's prices.
	Prices Prices
	Farm   *Params
	PoolOf func(*Build) *Pool
	// Profile is the sandbox profile of builds that begin now, and Sandbox returns what a worker has stated.
	Profile Profile
	Sandbox func(worker ID) Sandbox
	// Worker returns a worker for changing it, or nil if there is none.
	Worker func(ID) *Worker
	// Peek returns a worker for reading only, or nil if there is none.
	Peek func(ID) *Worker
	// Workers returns the workers that serve the pool, sorted by id.
	Workers func() []*Worker
	// ByDomain returns them sorted by their domain in the pool, then by id. Without it Workers
	// is used, which is slower.
	ByDomain func() []*Worker
	// Market is the pool's market. Code that changes it must call Touch for its head, and
	// TouchPart for parts that have a record of their own.
	Market    *Market
	Touch     func()
	TouchPart func(part Part, name ID)
	// Operator returns the operator under which an account was admitted, or "".
	Operator func(account ID) string
	// Unbonding is how much of a worker's held stake is being withdrawn.
	Unbonding func(worker ID) escrow.Credits
	// PayingOut is how much of a worker's held credits is for its open payouts, and so is no stake. Nil stands for nothing.
	PayingOut func(worker ID) escrow.Credits
	// Reserved returns the workers that have a lease in any pool, running or to come.
	Reserved func() map[ID]bool
	// Owe notes that a worker owes an amount to the treasury, and Owed is what it owes. Nil
	// stands for nothing.
	Owe  func(worker ID, amount escrow.Credits)
	Owed func(worker ID) escrow.Credits
	// Accepts is the largest stake that a worker puts at risk for one build. Nil stands for
	// no limits.
	Accepts func(worker ID) escrow.Credits
	// Kind is what kind of machine a worker is, or "". Nil stands for a farm without kinds.
	Kind func(worker ID) string
	// Suspended says that a worker is suspended from the work of private pools. Nil stands for nobody.
	Suspended func(worker ID) bool
	// Gone says that a worker has said goodbye or missed a roll call, or that its record has expired. Nil stands for nobody.
	Gone func(worker ID) bool
	// Sickness is what a worker has last said of its health. Nil stands for healthy workers.
	Sickness func(worker ID) Sickness
	// Defer returns until when one more rebuild of a worker may wait for idle time, or false if the backlog
	// is full. Nil stands for no backlog.
	Defer func(worker ID) (until int64, ok bool)
	// Outlook returns which workers the pool may get. Nil stands for none.
	Outlook func() Outlook
	// census caches the result of counted for the life of the Env.
	census *Census
	// Sold notes what a build was paid, and Sales returns what builds of the pool's workers
	// were paid of late. Nil stands for nothing.
	Sold  func(Sale)
	Sales func() []Sale
	// Waiting returns the builds in the pool's queue, in its order. Committed returns
	// those whose validators are not drawn yet, oldest first. Callers must not change
	// these builds.
	Waiting   func() []*Build
	Committed func() []*Build
	// fields caches the results of kindField for the life of the Env.
	fields map[kind]kindField
	// Build returns a live build of the pool for changing it, or nil if there is none. The
	// state machine updates its indexes for builds that were returned here.
	Build func(ID) *Build
}

func (e *Env) house() bool { return e.Pool.Lane == LaneHouse }

// must panics on an error of the ledger that the caller's own checks should have ruled
// out.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("build: broken invariant: %v", err))
	}
}

// engage and release count the assignments that a worker has.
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

// forBuild returns the Env with the prices under which a build was submitted. A transition of the market needs it
// for each build that it prices or settles.
func (e *Env) forBuild(b *Build) *Env {
	if b.Prices == e.Prices {
		return e
	}
	own := *e
	own.Pool, own.Prices, own.fields = e.PoolOf(b), b.Prices, nil
	own.Params = e.Farm.For(own.Pool, &b.Terms)
	return &own
}
