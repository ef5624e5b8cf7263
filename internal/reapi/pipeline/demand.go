package pipeline

import (
	"cmp"
	"context"
	"math/rand/v2"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/retry"
)

// Demand tells the farm what waits at a front end, so that it can ask for more workers.
type Demand func(context.Context, *gavelv1.DemandReport) error

// count notes that a row begins or ends to wait. b.mu is held.
func (b *batcher) count(r *row, waits bool) {
	switch {
	case waits && r.builder == [32]byte{}:
		b.waiting[r] = true
		select {
		case b.crowded <- struct{}{}:
		default:
		}
	case !waits:
		delete(b.waiting, r)
	}
}

// reportDemand tells the farm every InfoFor what waits, until the pipeline stops. It rests while nothing waits.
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
			told = len(slots) > 0 // an empty report takes the last one back
			ctx, cancel := context.WithTimeout(b.tasks.ctx, tellTimeout)
			if err := tell(ctx, &gavelv1.DemandReport{Source: source, Slots: slots}); err != nil {
				b.log.Debug("the farm was not told what waits", "why", err) // one of an earlier release does not listen
			}
			cancel()
		}
	}
}

// slotsWanted counts the runs of the waiting actions, by pool.
func (b *batcher) slotsWanted() map[string]uint32 {
	terms, _ := b.order.usual()
	runs, slots := uint32(b.order.capacity().Runs), map[string]uint32{}
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := range b.waiting {
		slots[cmp.Or(r.Place.Pool, terms.Pool)] += runs
	}
	return slots
}
