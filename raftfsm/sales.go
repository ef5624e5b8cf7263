package raftfsm

import (
	"cmp"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// sold records a sale in a pool.
func (ms *markets) sold(pool string, s build.Sale) {
	if ms.sales[pool] == nil {
		ms.sales[pool] = &build.Sales{Pool: pool}
	}
	ms.sales[pool].Add(s)
	ms.touch(kindSales, ms.byPool[pool].ID)
}

// salesBeside returns the sales of the given pool and of all pools that share its workers.
func (ms *markets) salesBeside(pool *build.Pool) (all []build.Sale) {
	home := func(p *build.Pool) string { return cmp.Or(p.Shares, p.Name) }
	for _, name := range wire.SortedKeys(ms.sales, cmp.Compare[string]) {
		if p, ok := ms.pool(name); ok && home(p) == home(pool) {
			all = append(all, ms.sales[name].List...)
		}
	}
	return all
}

func (ms *markets) codeSales(c *wire.Coder) { codeByName(c, &ms.sales, MaxPools) }
