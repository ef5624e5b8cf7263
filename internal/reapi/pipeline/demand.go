package pipeline

import (
	"cmp"
	"context"
	"math/rand/v2"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
)

// Demand reports a front end's queued actions to the farm, so that the farm can
// ask for more workers.
type Demand func(context.Context, *gavelv1.DemandReport) error

// setWaiting adds row r to b.waiting, or removes it. A row that got a direct answer is not added: its client does not wait. The caller holds b.mu.
func (b *batcher) setWaiting(r *row, waits bool) {
	switch {
	case waits && r.builder == [32]byte{}:
		b.waiting[r] = true
		retry.Wake(b.crowded)
	case !waits:
		delete(b.waiting, r)
	}
}

// reportDemand reports the waiting actions to the farm every InfoFor, until the
// pipeline stops. It sleeps while no action waits.
func (b *batcher) reportDemand(tell Demand) {
	source := rand.Uint64()
	for {
		select {
		case <-b.tasks.ctx.Done():
			return
		case <-b.crowded:
		}
		for told := false; retry.Pause(b.tasks.ctx, InfoFor); {
			slots := b.slotsWanted()
			if len(slots) == 0 && !told {
				break
			}
			told = len(slots) > 0 // when the queue becomes empty, send one empty report to cancel the previous report
			ctx, cancel := context.WithTimeout(b.tasks.ctx, tellTimeout)
			if err := tell(ctx, &gavelv1.DemandReport{Source: source, Slots: slots}); err != nil {
				b.log.Debug("the queued actions could not be reported to the farm", "why", err)
			}
			cancel()
		}
	}
}

// slotsWanted returns the number of slots that the waiting actions need in each pool, including rebuilds.
func (b *batcher) slotsWanted() map[string]uint32 {
	terms, _ := b.order.defaultTerms()
	runs, slots := uint32(b.order.capacity().Runs), map[string]uint32{}
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := range b.waiting {
		slots[cmp.Or(r.Place.Pool, terms.Pool)] += runs
	}
	return slots
}
