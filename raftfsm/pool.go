package raftfsm

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// MaxPools is the maximum number of pools. Each pool has its own queue, market and price index.
const MaxPools = 64

// markets holds the pools and their markets. A market holds a pool's epochs, leases and tickets. The
// market's rules are in build.Market.
type markets struct {
	*basis
	rules *marketRules

	pools   map[string]*build.Pool   // pools made after genesis, by name
	byPool  map[string]*build.Market // the market of every pool, by the pool's name
	sales   map[string]*build.Sales  // sales of the pools that have sold something since build.RulesSecured
	changes map[string]*poolChange   // of the pools that the admin has changed

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	names map[ID]string // pool names, by market id
}

// pool returns the named pool, with its current rules and prices.
func (ms *markets) pool(name string) (*build.Pool, bool) {
	p, ok := ms.originalPool(name)
	if !ok {
		return nil, false
	}
	return ms.changesOf(name).Prices.In(p.Under(ms.rules.stored())), true
}

// originalPool returns the named pool as it was created by the genesis or the admin, without later changes of its prices.
func (ms *markets) originalPool(name string) (*build.Pool, bool) {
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

// hasPool reports whether matches returns true for any pool. matches sees each pool with its original prices.
func (ms *markets) hasPool(matches func(*build.Pool) bool) bool {
	for name := range ms.byPool { // any match is enough, so the order does not matter
		if p, _ := ms.originalPool(name); matches(p) {
			return true
		}
	}
	return false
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

// poolOf returns the name of the pool whose market has the given id.
func (ms *markets) poolOf(id ID) (name string, ok bool) {
	name, ok = ms.names[id]
	return name, ok
}

// initFromGenesis creates a market for each pool in the genesis.
func (ms *markets) initFromGenesis() {
	for i := range ms.genesis.Pools {
		name := ms.genesis.Pools[i].Name
		ms.byPool[name] = build.NewMarket(ms.cluster, name)
	}
}

// add applies the admin's command to add a pool.
func (ms *markets) add(m *build.MakePool, rules build.Rules) build.Outcome {
	p := &m.Pool
	if !p.KnownTo(rules) { // older releases fail to decode such a pool, so check this first and return their code
		return build.Refuse(build.CodeMalformed, "this kind of pool needs rules %d or newer (gavel cluster rules)", build.RuleRates.Since())
	}
	if _, ok := ms.pool(p.Name); ok {
		return build.Refuse(build.CodeExists, "there is a pool %q already: gavel pool set changes its fees", p.Name)
	}
	if err := checkPool(p, ms.pool, rules); err != nil {
		return build.Refuse(build.CodeRefused, "%v", err)
	}
	if len(ms.byPool) >= MaxPools {
		return build.Refuse(build.CodeBusy, "the limit of %d pools is reached", MaxPools)
	}
	k := build.NewMarket(ms.cluster, p.Name)
	ms.pools[p.Name], ms.byPool[p.Name], ms.names[k.ID] = p, k, p.Name
	ms.touch(kindPool, k.ID)
	ms.touch(kindMarket, k.ID)
	return build.Outcome{Subject: k.ID}
}

// checkPool checks a pool's fields. If p.Shares is set, it also checks that p may share that pool's workers.
func checkPool(p *build.Pool, known func(name string) (*build.Pool, bool), rules build.Rules) error {
	if !ValidName(p.Name) || !slices.IsSorted(p.Operators) || len(slices.Compact(slices.Clone(p.Operators))) != len(p.Operators) {
		return fmt.Errorf("pool %q needs a name of 1 to 64 letters, digits, '.', '_' and '-', and a sorted operator list without duplicates", p.Name)
	}
	if err := p.Validate(); err != nil || p.Shares == "" {
		return err
	}
	shared, ok := known(p.Shares)
	switch {
	case !ok:
		return fmt.Errorf("there is no pool %q, so pool %q cannot share its workers", p.Shares, p.Name)
	case shared.Shares != "":
		return fmt.Errorf("pool %q has no workers of its own: share those of %q", p.Shares, shared.Shares)
	case isPrivate(shared) == isPrivate(p):
	case isPrivate(p) && rules.Has(build.RuleSpareCapacity):
		return fmt.Errorf("the private pool %q cannot share the workers of %q, which has prices: strangers would get the private pool's work. Use --own", p.Name, p.Shares)
	case p.Lane == build.LaneLease && rules.Has(build.RuleSpareCapacity):
		return fmt.Errorf("the lease pool %q cannot share the workers of the private pool %q: a lease would take workers away from the private pool. Use --own, or another --lane", p.Name, p.Shares)
	case !rules.Has(build.RuleSpareCapacity):
		return fmt.Errorf("pools %q and %q cannot share workers: a private pool's workers have no stake and serve no other lane", p.Name, p.Shares)
	}
	return nil
}

// nextDue returns the market with the earliest deadline. Ties are broken by name.
func (ms *markets) nextDue() (next *build.Market, at int64) {
	for _, k := range ms.inOrder() {
		if t, ok := k.NextDeadline(); ok && (next == nil || t < at) {
			next, at = k, t
		}
	}
	return next, at
}

// nextDeadline returns the earliest deadline of any market, in farm time.
func (ms *markets) nextDeadline() (at int64, ok bool) {
	k, at := ms.nextDue()
	return at, k != nil
}

// leasedWorkers returns the workers that have a lease in any pool.
func (ms *markets) leasedWorkers() map[ID]bool {
	set := map[ID]bool{}
	for _, m := range ms.byPool { // the loop only fills a set, so the order does not matter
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
	if k.kind == kindPoolChange {
		return ms.changes[name] // it is never removed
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
	for name, m := range ms.byPool { // the loop only adds to maps, so the order does not matter
		ms.names[m.ID] = name
		m.EachPart(func(part build.Part, name ID) { ms.touchPart(m.ID, part, name) })
		if ms.pools[name] != nil {
			ms.touch(kindPool, m.ID)
		}
		if ms.changes[name] != nil {
			ms.touch(kindPoolChange, m.ID)
		}
		if ms.sales[name] != nil {
			ms.touch(kindSales, m.ID)
		}
	}
}

// recordSale records a sale in a pool.
func (ms *markets) recordSale(pool string, s build.Sale) {
	if ms.sales[pool] == nil {
		ms.sales[pool] = &build.Sales{Pool: pool}
	}
	ms.sales[pool].Add(s)
	ms.touch(kindSales, ms.byPool[pool].ID)
}

// salesOfSharingPools returns the sales of the given pool and of all pools that share its workers.
func (ms *markets) salesOfSharingPools(pool *build.Pool) (all []build.Sale) {
	home := func(p *build.Pool) string { return cmp.Or(p.Shares, p.Name) }
	for _, name := range wire.SortedKeys(ms.sales, cmp.Compare[string]) {
		if p, ok := ms.pool(name); ok && home(p) == home(pool) {
			all = append(all, ms.sales[name].List...)
		}
	}
	return all
}

func (ms *markets) codeSales(c *wire.Coder) { codeByName(c, &ms.sales, MaxPools) }
