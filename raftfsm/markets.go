package raftfsm

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// MaxPools bounds pools: each has its own queue, market and price index.
const MaxPools = 64

// markets holds the pools and their markets. A market has a pool's epochs, leases and
// tickets; its rules are in build.Market.
type markets struct {
	*basis
	pools  map[string]*build.Pool   // made after genesis, by name
	byPool map[string]*build.Market // of all pools
	sales  map[string]*build.Sales  // of pools that have sold something since build.RulesSecured

	// Derived from the above; rebuilt at restore.
	names map[ID]string // of pools, by their market's id
}

// pool returns a pool of the genesis, or one made since.
func (ms *markets) pool(name string) (*build.Pool, bool) {
	if p, ok := ms.genesis.pool(name); ok {
		return p, true
	}
	p, ok := ms.pools[name]
	return p, ok
}

// all returns all pools, sorted by name.
func (ms *markets) all() []*build.Pool {
	var out []*build.Pool
	for _, name := range wire.SortedKeys(ms.byPool, cmp.Compare[string]) {
		p, _ := ms.pool(name)
		out = append(out, p)
	}
	return out
}

// inOrder returns all markets, sorted by pool.
func (ms *markets) inOrder() []*build.Market {
	var out []*build.Market
	for _, name := range wire.SortedKeys(ms.byPool, cmp.Compare[string]) {
		out = append(out, ms.byPool[name])
	}
	return out
}

// market returns a pool's market.
func (ms *markets) market(pool string) (*build.Market, bool) {
	k, ok := ms.byPool[pool]
	return k, ok
}

// poolOf is the pool whose market has an id.
func (ms *markets) poolOf(id ID) (name string, ok bool) {
	name, ok = ms.names[id]
	return name, ok
}

// found opens the markets of the pools that the genesis names.
func (ms *markets) found() {
	for i := range ms.genesis.Pools {
		name := ms.genesis.Pools[i].Name
		ms.byPool[name] = build.NewMarket(ms.cluster, name)
	}
}

// add adds a pool, by the admin's word.
func (ms *markets) add(m *build.MakePool, rules build.Rules) build.Outcome {
	p := &m.Pool
	if !p.KnownTo(rules) { // the code and its place are those of the releases, which cannot decode such a pool
		return build.Refuse(build.CodeMalformed, "such a pool needs rules %d or newer (gavel cluster rules)", build.RuleRates.Since())
	}
	if _, ok := ms.pool(p.Name); ok {
		return build.Refuse(build.CodeExists, "there is a pool %q already: its rules cannot change", p.Name)
	}
	if err := checkPool(p, ms.pool, rules); err != nil {
		return build.Refuse(build.CodeRefused, "%v", err)
	}
	if len(ms.byPool) >= MaxPools {
		return build.Refuse(build.CodeBusy, "there are %d pools, no more are taken", MaxPools)
	}
	k := build.NewMarket(ms.cluster, p.Name)
	ms.pools[p.Name], ms.byPool[p.Name], ms.names[k.ID] = p, k, p.Name
	ms.touch(kindPool, k.ID)
	ms.touch(kindMarket, k.ID)
	return build.Outcome{Subject: k.ID}
}

// checkPool checks a pool's fields, and that it may share the workers of the pool that
// it names.
func checkPool(p *build.Pool, known func(name string) (*build.Pool, bool), rules build.Rules) error {
	if !ValidName(p.Name) || !slices.IsSorted(p.Operators) || len(slices.Compact(slices.Clone(p.Operators))) != len(p.Operators) {
		return fmt.Errorf("pool %q needs a name of 1 to 64 letters, digits, '.', '_' and '-', and its operators sorted, none twice", p.Name)
	}
	if err := p.Validate(); err != nil || p.Shares == "" {
		return err
	}
	shared, ok := known(p.Shares)
	switch {
	case !ok:
		return fmt.Errorf("there is no pool %q whose workers %q could share", p.Shares, p.Name)
	case shared.Shares != "":
		return fmt.Errorf("pool %q has no workers of its own: share those of %q", p.Shares, shared.Shares)
	case isPrivate(shared) == isPrivate(p):
	case isPrivate(p) && rules.Has(build.RuleSpareCapacity):
		return fmt.Errorf("the private pool %q cannot share the workers of %q, which has prices: strangers would get its work. Give --own", p.Name, p.Shares)
	case p.Lane == build.LaneLease && rules.Has(build.RuleSpareCapacity):
		return fmt.Errorf("the lease pool %q cannot share the workers of the private pool %q: a lease would take them from it. Give --own, or another --lane", p.Name, p.Shares)
	case !rules.Has(build.RuleSpareCapacity):
		return fmt.Errorf("pools %q and %q cannot share workers: those of a private pool have no stake and serve no other lane", p.Name, p.Shares)
	}
	return nil
}

// next is the market with the earliest deadline, ties by name.
func (ms *markets) next() (next *build.Market, at int64) {
	for _, k := range ms.inOrder() {
		if t, ok := k.NextDeadline(); ok && (next == nil || t < at) {
			next, at = k, t
		}
	}
	return next, at
}

// nextDeadline is the farm time at which something is due in a market.
func (ms *markets) nextDeadline() (at int64, ok bool) {
	k, at := ms.next()
	return at, k != nil
}

// reserved are the workers that a lease of any pool names.
func (ms *markets) reserved() map[ID]bool {
	set := map[ID]bool{}
	for _, m := range ms.byPool { // a set has no order
		for i := range m.Leases {
			set[m.Leases[i].Worker] = true
		}
	}
	return set
}

func (ms *markets) record(k recordKey) wire.Record {
	name := ms.names[k.id]
	if k.kind == kindSales {
		if s := ms.sales[name]; s != nil {
			return s
		}
		return nil
	}
	if k.kind == kindPool {
		if p := ms.pools[name]; p != nil {
			return p
		}
		return nil
	}
	if m := ms.byPool[name]; m != nil {
		return m.Part(k.part, k.name)
	}
	return nil
}

func (ms *markets) codeAll(c *wire.Coder) {
	codeByName(c, &ms.pools, MaxPools)
	codeByName(c, &ms.byPool, MaxPools)
}

func (ms *markets) rebuild() {
	ms.names = map[ID]string{}
	for name, m := range ms.byPool { // order does not matter: the targets are sets
		ms.names[m.ID] = name
		m.EachPart(func(part build.Part, name ID) { ms.touchPart(m.ID, part, name) })
		if ms.pools[name] != nil {
			ms.touch(kindPool, m.ID)
		}
		if ms.sales[name] != nil {
			ms.touch(kindSales, m.ID)
		}
	}
}
