package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const (
	// escrowPauseFirst is the first pause between two looks at the balance. It doubles up to maxEscrowPause.
	escrowPauseFirst = 200 * time.Millisecond
	maxEscrowPause   = 2 * time.Second
	// maxUnexplained is how often in a row a build is sent again although no escrow explains its refusal. Another
	// coordinator may know a newer balance, but the credits may also be owed to somebody.
	maxUnexplained = 3
)

func lacksFunds(err error) bool {
	refused, ok := errors.AsType[*api.RefusedError](err)
	return ok && refused.Code == build.CodeFunds
}

// submitFunded submits a draft. If the balance is too low, it waits for the escrow of the account's other builds. It
// makes the draft cheaper only if that escrow would not be enough.
func (f *Farm) submitFunded(ctx context.Context, d *draft) (*gavelv1.Receipt, error) {
	waiter := f.newEscrowWaiter(f.Farm())
	for {
		send := f.fittingStakes(ctx, &d.fitter, d.terms, func() (*gavelv1.Receipt, error) { return f.sendTerms(ctx, d) })
		receipt, err := f.submit(ctx, d.terms, d.pool, send)
		if !lacksFunds(err) {
			return receipt, err
		}
		switch {
		case waiter.await(ctx, d.terms.Budget+d.terms.Priority):
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		// Each fit makes the draft cheaper, so the loop ends. A build that is paid by time waits for all of the account's
		// credits, because the remainder of a balance might buy too short a run.
		case !d.rules.PaysByTime() && f.fitToBalance(d, waiter.funds.available):
		case f.fitToBalance(d, waiter.funds.available+waiter.funds.held):
		default:
			return nil, err
		}
		now, err := f.FarmMillis(ctx)
		if err != nil {
			return nil, err
		}
		d.terms.DeadlineMillis = now + buildterms.DeadlineMillis
	}
}

// funds are an account's credits: those that it can spend now, and those in the escrow of its builds.
type funds struct{ available, held escrow.Credits }

// escrowWaiter waits until an account's builds have returned enough of their escrow.
type escrowWaiter struct {
	farm gavelv1.FarmClient
	self identity
	tell func(format string, args ...any)

	funds       funds             // as last seen
	own         map[build.ID]bool // for each escrow account seen so far, whether a build of this account has it
	told        bool
	unexplained int
}

func (f *Farm) newEscrowWaiter(farm gavelv1.FarmClient) *escrowWaiter {
	return &escrowWaiter{farm: farm, self: f.self, tell: f.Tell, own: map[build.ID]bool{}}
}

// await is called after a refusal for lack of credits. It returns true when `need` credits are available, so that the
// build should be sent again. It returns false if the account's escrow cannot make up the difference, if the farm does
// not answer, or if ctx ends.
func (w *escrowWaiter) await(ctx context.Context, need escrow.Credits) bool {
	pauses := retry.Backoff{First: escrowPauseFirst, Most: maxEscrowPause}
	w.unexplained++
	for w.readFunds(ctx) == nil {
		if w.funds.held > 0 {
			w.unexplained = 0
		}
		switch {
		case w.funds.available >= need:
			return w.unexplained <= maxUnexplained && retry.Pause(ctx, escrowPauseFirst)
		case w.funds.available+w.funds.held < need:
			return false
		case !w.told:
			w.tell("this build needs %s credits in escrow, but only %s are available. Your other builds hold %s, so it waits until enough of them have settled", need, w.funds.available, w.funds.held)
			w.told = true
		}
		if !retry.Pause(ctx, pauses.Next()) {
			break
		}
	}
	return false
}

// readFunds updates w.funds. Both amounts come from one list of accounts, so no credit is counted twice or missed.
func (w *escrowWaiter) readFunds(ctx context.Context) error {
	w.funds = funds{}
	me, err := w.self.account(ctx)
	if err != nil {
		return err
	}
	all, err := w.farm.Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return err
	}
	var seen funds
	var escrows []*gavelv1.Account
	for _, a := range all.Accounts {
		if me.is(a.Id) {
			seen.available = escrow.Credits(a.Available)
		} else if a.Role == escrow.Escrow.String() && a.Available > 0 && len(a.Id) == len(build.ID{}) {
			escrows = append(escrows, a)
		}
	}
	if err := w.findOwners(ctx, me, escrows); err != nil {
		return err
	}
	for _, a := range escrows {
		if w.own[build.ID(a.Id)] {
			seen.held += escrow.Credits(a.Available)
		}
	}
	w.funds = seen
	return nil
}

// findOwners adds the given escrow accounts to w.own. It lists builds, newest first, only until it knows them all.
func (w *escrowWaiter) findOwners(ctx context.Context, me account, escrows []*gavelv1.Account) error {
	unknown := func(a *gavelv1.Account) bool { _, known := w.own[build.ID(a.Id)]; return !known }
	for skip := uint32(0); slices.ContainsFunc(escrows, unknown); skip += ListedBuilds / 2 { // pages overlap, as in underWay
		list, err := w.farm.ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: ListedBuilds, Skip: skip})
		if err != nil {
			return err
		}
		for _, b := range list.Builds {
			if len(b.Id) == len(build.ID{}) {
				w.own[build.EscrowID(build.ID(b.Id))] = me.owns(b)
			}
		}
		if len(list.Builds) < ListedBuilds {
			break
		}
	}
	for _, a := range escrows {
		if unknown(a) { // it belongs to a market
			w.own[build.ID(a.Id)] = false
		}
	}
	return nil
}
