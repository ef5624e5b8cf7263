// Package buildsize helps a requester declare a build's size: its cores, memory and run time. It derives the size from the
// action and from earlier builds, and computes the resulting price and budget in a pool that pays by time. It never calls a
// farm and has no state. A size is part of a build's terms only, so it never changes an action's digest.
package buildsize

import (
	"cmp"
	"fmt"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// oneCore is one core in millicores. It is declared for an action that sets no CPU limit.
const oneCore = 1000

// Rules decodes the rules of a pool. For a farm of an earlier release it returns zero rules, which have no lane.
func Rules(p *gavelv1.Pool) *build.Pool {
	rules := new(build.Pool)
	if wire.Decode(p.GetRules(), rules) != nil {
		return new(build.Pool)
	}
	return rules
}

// Params returns the farm's fees.
func Params(info *gavelv1.InfoResponse) *build.Params {
	return &build.Params{AuctioneerFee: credits(info.AuctioneerFee), ValidatorFee: credits(info.ValidatorFee), UploadFee: credits(info.UploadFee)}
}

// Of returns the cores and memory to declare for an action, without a run time. For a shift, rows are its actions, and
// the size has the highest cores and memory among them. The memory is 0 if no action sets a limit; Declare fills it in.
func Of(a *action.Action, rows []*action.Action) build.Size {
	s := build.Size{Rows: uint32(a.Rows())}
	if len(rows) == 0 {
		rows = []*action.Action{a}
	}
	named := false
	for _, r := range rows {
		s.CPUMillis = max(s.CPUMillis, uint32(min(cmp.Or(r.Limits.CPUMillis, oneCore), build.MaxCPUMillis)))
		s.MemoryBytes = max(s.MemoryBytes, uint64(min(cmp.Or(r.Limits.MemoryBytes, sandbox.DefaultLimits.MemoryBytes), build.MaxMemoryBytes)))
		named = named || r.Limits.MemoryBytes != 0
	}
	if !named {
		s.MemoryBytes = 0
	}
	return s
}

// Check returns an error if the size s, as declared in a build's terms, contradicts the limits in the build's action.
// In a pool that pays by run time, a run gets only the declared cores and memory. A smaller size could therefore change
// the action's result, although the action's digest stays the same.
func Check(s build.Size, a *action.Action, rows []*action.Action, pool *build.Pool) error {
	want, cores := Of(a, rows), a.Limits.CPUMillis != 0
	for _, r := range rows {
		cores = cores || r.Limits.CPUMillis != 0
	}
	switch {
	case !s.Declared():
	case s.Rows != want.Rows:
		return fmt.Errorf("the build terms declare %d rows, but the action has %d", s.Rows, want.Rows)
	case cores && s.CPUMillis != want.CPUMillis:
		return fmt.Errorf("the build terms declare %d thousandths of a core, but the action has %d", s.CPUMillis, want.CPUMillis)
	case s.MemoryBytes == 0 && !pool.PaysByTime():
	case want.MemoryBytes == 0 && s.MemoryBytes == uint64(sandbox.DefaultLimits.MemoryBytes):
	case s.MemoryBytes != want.MemoryBytes:
		return fmt.Errorf("the build terms declare %d bytes of memory, but the action has %d", s.MemoryBytes, cmp.Or(want.MemoryBytes, uint64(sandbox.DefaultLimits.MemoryBytes)))
	}
	return nil
}

// DefaultPool chooses the pool for a token whose settings name neither a pool nor a price. It returns the first open
// rate pool that has workers, because no build waits for an auction there. The workers may be the pool's own, or shared with the farm's default
// pool. The result "" means the farm's default pool. On a private farm the result is always "", so that actions never
// go to strangers by default.
func DefaultPool(pools []*gavelv1.Pool) string {
	for _, p := range pools {
		if first := pools[0]; !p.Closed && p.Lane == build.LaneRate.String() && first.Lane != build.LaneHouse.String() && (p.Shares == first.Name || p.Workers > 0) {
			return p.Name
		}
	}
	return ""
}

// WorkersPool returns the name of the pool whose workers serve the farm's default pool: either the default pool itself,
// or the pool whose workers it shares.
func WorkersPool(pools []*gavelv1.Pool) string {
	if len(pools) == 0 {
		return ""
	}
	return cmp.Or(pools[0].Shares, pools[0].Name)
}
