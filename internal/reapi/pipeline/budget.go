package pipeline

import (
	"context"
	"fmt"
	"sync"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/escrow"
)

// budget limits an order's total spending. Each build reserves its maximum cost until the actual cost is known. If too few
// credits are unreserved, the build waits until other builds release enough.
type budget struct {
	limit escrow.Credits // 0 means no limit

	mu      sync.Mutex // guards the fields below
	spent   escrow.Credits
	held    escrow.Credits
	changed chan struct{} // closed and replaced when credits are released
}

// hold reserves a build's maximum cost. After it succeeds, call spend once with the actual cost.
func (b *budget) hold(ctx context.Context, maximum escrow.Credits) error {
	for {
		b.mu.Lock()
		left, changed := b.limit-b.spent, b.changed
		if b.limit == 0 || b.held+maximum <= left {
			b.held += maximum
			b.mu.Unlock()
			return nil
		}
		b.mu.Unlock()
		if maximum > left {
			return orderError{refusedError{fmt.Sprintf("only %s credits of --total are left, and this action may cost %s: start gavel proxy again with a larger --total, or ask for fewer rebuilds (--validators, --verify 5%%)", left, maximum)}}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (b *budget) spend(maximum, cost escrow.Credits) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held -= maximum
	b.spent += cost
	close(b.changed)
	b.changed = make(chan struct{})
}

// unpaid returns the error for a build that the order's remaining credits cannot cover. The argument err comes from
// budget.hold, and the argument `maximum` is the build's maximum cost.
//
// If too few credits are left even for a typical action, unpaid calls Order.Spent. If they would cover a typical
// action, and the build is a batch of actions, the error makes the caller retry with smaller batches.
func (f *farm) unpaid(a Action, maximum escrow.Credits, err error) error {
	f.budget.mu.Lock()
	left := f.budget.limit - f.budget.spent
	f.budget.mu.Unlock()
	switch usual, _ := f.defaultTerms(); {
	case maximum <= left:
	case usual.Budget+usual.Priority <= left && len(a.rows) > 1:
		return refusedError{err.Error()}
	case usual.Budget+usual.Priority > left && f.Spent != nil:
		f.Spent(left)
	}
	return err
}

func costOf(b *gavelv1.Build) (cost escrow.Credits) {
	for _, t := range b.Transfers {
		if t.From == b.RequesterName {
			cost += escrow.Credits(t.Amount)
		}
		if t.To == b.RequesterName {
			cost -= escrow.Credits(t.Amount)
		}
	}
	return cost
}
