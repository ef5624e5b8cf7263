package buildindex

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"gavel/internal/store/kv"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// ProjectCost sums up the builds that an account has paid for one project in one month.
type ProjectCost struct {
	Project string // not encoded; empty for the builds that name none
	Builds  int64
	Cost    escrow.Credits
}

// Code implements wire.Record.
func (p *ProjectCost) Code(c *wire.Coder) {
	c.I64(&p.Builds)
	c.I64((*int64)(&p.Cost))
}

// charge is what a settled build has cost, as in the build's line of a statement.
type charge struct {
	build, requester build.ID
	settled          time.Time
	cost             escrow.Credits
	// mirrored says that all coordinators kept purposes when the build was submitted. Under older rules some of them
	// may run a release that refuses to be asked.
	mirrored bool
}

func (x *Index) chargeOf(t *build.Transcript) charge {
	b, wallMillis := &t.Build, t.WallMillis
	if wallMillis == 0 { // no tick had come yet
		x.Farm.FSM.Read(func(st *raftfsm.State) { wallMillis = st.Genesis().CreatedWallMillis })
	}
	c := charge{build: b.ID, requester: b.Requester, settled: time.UnixMilli(wallMillis), mirrored: b.Rules.Has(build.RuleTries)}
	for _, paid := range b.Transfers {
		if paid.From == build.EscrowID(b.ID) && paid.To != b.Requester {
			c.cost += paid.Amount
		}
	}
	return c
}

// monthAt is the offset of the month in the key of a ProjectCost.
const monthAt = 1 + len(build.ID{})

func monthOf(t time.Time) uint32 {
	year, month, _ := t.UTC().Date()
	return uint32(12*year + int(month))
}

func costPrefix(account build.ID, month time.Time) []byte {
	return binary.BigEndian.AppendUint32(append([]byte{costKey}, account[:]...), monthOf(month))
}

// Costs returns an account's costs in the month of a time, the most expensive project first. The names are private, so the
// caller must check who asks.
func (x *Index) Costs(ctx context.Context, account build.ID, month time.Time) (all []ProjectCost, _ error) {
	prefix := costPrefix(account, month)
	err := x.scan(ctx, prefix, func(key, value []byte) {
		if p := (ProjectCost{Project: string(key[len(prefix):])}); wire.Decode(value, &p) == nil {
			all = append(all, p)
		}
	})
	slices.SortStableFunc(all, func(a, b ProjectCost) int {
		return cmp.Or(cmp.Compare(b.Cost, a.Cost), cmp.Compare(b.Builds, a.Builds))
	})
	return all, err
}

// addCosts adds builds to the sums of their payers' projects. It fails if a purpose cannot be read, because each build is
// counted only once.
func (x *Index) addCosts(ctx context.Context, charges []charge, b *kv.Batch) error {
	var ids []build.ID
	for _, c := range charges {
		ids = append(ids, c.build)
	}
	purchases, err := x.Farm.Purposes.Get(ctx, ids...)
	if err != nil && slices.ContainsFunc(charges, func(c charge) bool { return c.mirrored }) {
		return fmt.Errorf("reading the projects of builds: %w", err)
	}
	sums := map[string]*ProjectCost{}
	for _, c := range charges {
		p := purchases[c.build]
		key := string(costPrefix(cmp.Or(p.Payer, c.requester), c.settled)) + p.Project
		if sums[key] == nil {
			sums[key] = new(ProjectCost)
			if _, err := x.get([]byte(key), sums[key]); err != nil {
				return err
			}
		}
		sums[key].Builds++
		sums[key].Cost += c.cost
	}
	for key, sum := range sums {
		b.Set(kv.Builds, []byte(key), wire.Encode(sum))
	}
	return nil
}

// removeOldCosts removes the months that lie CostMonths or more before the newest of hours.
func (x *Index) removeOldCosts(ctx context.Context, hours []Totals, b *kv.Batch) error {
	if len(hours) == 0 {
		return nil
	}
	newest := monthOf(hours[len(hours)-1].Start)
	return x.scan(ctx, []byte{costKey}, func(key, _ []byte) {
		if len(key) < monthAt+4 || binary.BigEndian.Uint32(key[monthAt:])+CostMonths <= newest {
			b.Delete(kv.Builds, key)
		}
	})
}
