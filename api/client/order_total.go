package client

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// ErrOverTotal says that a build was not submitted, because it may cost more than its order's Total has left.
var ErrOverTotal = errors.New("--total is too little")

// Total limits what several orders cost together, with all their tries. A build never costs more than its escrow, so
// each submission first reserves its escrow here. The rest returns when the build has settled.
type Total struct {
	mu       sync.Mutex
	unspent  escrow.Credits // the limit, less the cost of the builds that have ended
	reserved escrow.Credits // the part of unspent that builds under way may still cost
	released chan struct{}  // closed and replaced whenever a reservation ends
}

// NewTotal returns a Total for orders that may cost at most limit together.
func NewTotal(limit escrow.Credits) *Total {
	return &Total{unspent: limit, released: make(chan struct{})}
}

// left returns the limit, less the cost of the builds that have ended.
func (t *Total) left() escrow.Credits {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.unspent
}

// reservation is the part of a Total that one build may cost. It is nil for an order without a Total.
type reservation struct {
	total  *Total
	amount escrow.Credits
}

// tryReserve reserves an amount if it is free now. If the amount may become free, tryReserve returns a channel to wait for.
func (t *Total) tryReserve(amount escrow.Credits) (*reservation, <-chan struct{}, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case amount == 0 || t.reserved+amount <= t.unspent:
		t.reserved += amount
		return &reservation{t, amount}, nil, nil
	case amount <= t.unspent:
		return nil, t.released, nil
	}
	return nil, nil, refusal.Because(fmt.Errorf("%w: %s credits are left, and this build may cost %s", ErrOverTotal, max(0, t.unspent), amount))
}

// reserve reserves an amount. It waits while other builds hold the credits.
func (t *Total) reserve(ctx context.Context, amount escrow.Credits) (*reservation, error) {
	if t == nil {
		return nil, nil
	}
	for {
		r, released, err := t.tryReserve(amount)
		if released == nil {
			return r, err
		}
		select {
		case <-released:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// adopt reserves the escrow of a build that an earlier process has submitted. It passes the limit if it must, because
// the credits have left the account already.
func (t *Total) adopt(ctx context.Context, amount escrow.Credits) *reservation {
	r, err := t.reserve(ctx, amount)
	if err == nil {
		return r
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reserved += amount
	return &reservation{t, amount}
}

// end counts the build's cost as spent, and frees the rest. Call it once.
func (r *reservation) end(cost escrow.Credits) {
	if r == nil {
		return
	}
	t := r.total
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unspent -= max(0, cost)
	t.reserved -= r.amount
	close(t.released)
	t.released = make(chan struct{})
}

// forfeit ends the reservation of a build whose cost is unknown, and counts all of it as spent.
func (r *reservation) forfeit() {
	if r != nil {
		r.end(r.amount)
	}
}

// endUnsent ends a reservation after a failed submission. Only a refusal proves that no build exists.
func (r *reservation) endUnsent(err error) {
	if errors.As(err, new(*api.RefusedError)) {
		r.end(0)
		return
	}
	r.forfeit()
}

// endWith ends a reservation with the cost of its build. b is the build's last known state, or nil. A batch pool fixes
// the cost after the result, so endWith may follow the build in the background.
func (r *reservation) endWith(ctx context.Context, f *Farm, b *gavelv1.Build) {
	switch {
	case r == nil, b == nil:
		r.forfeit()
	case b.State == build.Settled.String():
		r.end(display.Cost(b))
	default:
		go func() {
			for now, err := range f.WatchBuild(ctx, [32]byte(b.Id)) {
				if err == nil && now.State == build.Settled.String() {
					r.end(display.Cost(now))
					return
				}
			}
			r.forfeit()
		}()
	}
}

// submitWithinTotal submits a draft once its order's Total covers the escrow. A request that the farm answers for free
// needs no part of the Total, and does not wait.
func (f *Farm) submitWithinTotal(ctx context.Context, d *draft) (*gavelv1.Receipt, *reservation, error) {
	total := d.order.Total
	if total == nil {
		receipt, err := f.submitFunded(ctx, d)
		return receipt, nil, err
	}
	for {
		reserved, released, over := total.tryReserve(d.terms.Budget + d.terms.Priority)
		if reserved != nil {
			receipt, err := f.submitFunded(ctx, d)
			if err != nil {
				reserved.endUnsent(err)
				return nil, nil, err
			}
			return receipt, reserved, nil
		}
		if receipt := f.submitIfFree(ctx, d); receipt != nil {
			return receipt, nil, nil
		}
		if over != nil && d.fitter.toCredits(d.terms, total.left()) {
			f.Tell("--total has %s credits left, so %s", d.terms.Budget+d.terms.Priority, d.fitter.limitText(d.terms))
			continue
		}
		if over != nil {
			return nil, nil, over
		}
		f.Tell("a build waits, because running builds hold the rest of --total in escrow")
		select {
		case <-released:
		case <-ctx.Done():
			return nil, nil, context.Cause(ctx)
		}
		now, err := f.FarmMillis(ctx)
		if err != nil {
			return nil, nil, err
		}
		d.terms.DeadlineMillis = now + buildterms.DeadlineMillis
	}
}

// submitIfFree asks the farm for a cached result or a build to join, and returns nil if there is neither. It sends terms
// whose deadline is over. The farm looks at the deadline only for a new build, so these terms can never cost anything.
func (f *Farm) submitIfFree(ctx context.Context, d *draft) *gavelv1.Receipt {
	if !d.terms.Cached || d.terms.Replaces != (build.ID{}) {
		return nil
	}
	free := *d
	free.order, free.terms = new(*d.order), new(*d.terms)
	free.order.Journal = nil
	free.terms.DeadlineMillis = 1
	receipt, err := f.sendTerms(ctx, &free)
	if err != nil {
		return nil
	}
	return receipt
}
