package pipeline

import (
	"context"
	"fmt"
	"sync"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/escrow"
)

// budget is what a standing order may spend in all. Each build holds the most that it can cost,
// until it is known what it did cost. A build that fits only then waits.
type budget struct {
	limit escrow.Credits // 0 is none

	mu      sync.Mutex // guards what follows
	spent   escrow.Credits
	held    escrow.Credits
	changed chan struct{} // closed, and replaced, when something is given back
}

// hold takes the most that a build can cost. Call spend once with what it did cost.
func (b *budget) hold(ctx context.Context, most escrow.Credits) error {
	for {
		b.mu.Lock()
		left, changed := b.limit-b.spent, b.changed
		if b.limit == 0 || b.held+most <= left {
			b.held += most
			b.mu.Unlock()
			return nil
		}
		b.mu.Unlock()
		if most > left {
			return orderError{refusedError{fmt.Sprintf("the standing order has %s credits left, and this action may cost %s: start gavel proxy again with a larger --total, or have fewer machines build again (--validators, --verify 5%%)", left, most)}}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (b *budget) spend(most, cost escrow.Credits) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held -= most
	b.spent += cost
	close(b.changed)
	b.changed = make(chan struct{})
}

// costOf is what a settled build took from its requester.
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
