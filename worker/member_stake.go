package worker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// owedRecord records that a worker registered without its stake, because its account
// lacked the credits. The worker must still deposit the stake. The record survives a
// restart.
type owedRecord struct{ Request [16]byte }

// Code encodes or decodes the record in its canonical form.
func (r *owedRecord) Code(c *wire.Coder) { c.Bytes16(&r.Request) }

// balanceEvery is how often a worker that owes its stake reads its balance. Reading adds nothing to the farm's log,
// unlike a command that the farm refuses.
const balanceEvery = 2 * time.Second

// shortOfFunds reports whether the farm refused a command because the account cannot pay.
func shortOfFunds(err error) bool {
	var r *api.RefusedError
	return errors.As(err, &r) && r.Code == build.CodeFunds
}

// owedKey returns the database key of the record which says that the worker must still deposit its stake. The key
// differs for each farm and account.
func (w *worker) owedKey() build.ID {
	return wire.NewHasher("owed stake").Fixed(w.farm).Fixed(w.account).Sum()
}

// registerWithoutStake registers a worker whose account cannot cover the stake. A new worker's account is created by
// registration, so it cannot receive credits before then.
func (w *worker) registerWithoutStake(ctx context.Context, m *build.Register) error {
	stake := m.Stake
	m.Stake = 0
	if _, err := w.cluster.Do(ctx, build.TypeRegister, m); err != nil {
		return err
	}
	var owed owedRecord
	_, _ = rand.Read(owed.Request[:]) // never fails
	if err := w.records.Put(bucketOwed, w.owedKey(), &owed); err != nil {
		return err
	}
	w.log.Warn("registered without a stake, so there is no work in auctions yet. The worker stakes as soon as its account has the credits", "name", m.Name, "stake", stake)
	return nil
}

// owesStake reports whether the worker must still deposit its stake. Once the account has any stake,
// from any source, the worker deposits no more.
func (w *worker) owesStake(a *gavelv1.Assignments) bool {
	found, err := w.records.Get(bucketOwed, w.owedKey(), new(owedRecord))
	if !found || err != nil {
		return false
	}
	if a.Stake > 0 || w.config.Stake == 0 {
		if err := w.records.Delete(bucketOwed, w.owedKey()); err != nil {
			w.log.Warn("the journal still says that a stake is missing", "why", err)
		}
		return false
	}
	return true
}

// deposit waits until the account covers the stake that it lacked at registration, and then deposits that stake. Retries
// use the same request id, so that the farm applies the deposit only once.
func (w *worker) deposit(ctx context.Context) error {
	var owed owedRecord
	if found, err := w.records.Get(bucketOwed, w.owedKey(), &owed); !found || err != nil {
		return err
	}
	stake := escrow.Credits(w.config.Stake)
	if err := w.awaitBalance(ctx, stake); err != nil {
		return err
	}
	if err := w.sendIdempotent(ctx, owed.Request, build.TypeStake, &build.Stake{Amount: stake}); err != nil {
		return fmt.Errorf("depositing the stake of %s credits: %w", stake, err)
	}
	w.log.Info("deposited the stake", "stake", stake)
	return w.records.Delete(bucketOwed, w.owedKey())
}

// awaitBalance waits until the worker's account has the amount available.
func (w *worker) awaitBalance(ctx context.Context, amount escrow.Credits) error {
	for {
		available, err := w.cluster.Available(ctx)
		if err != nil {
			return fmt.Errorf("reading the balance for the stake: %w", err)
		}
		if available >= amount {
			return nil
		}
		if !retry.Pause(ctx, balanceEvery) {
			return context.Cause(ctx)
		}
	}
}

// sendIdempotent sends a command with a fixed request id, so that the farm applies it only once.
func (w *worker) sendIdempotent(ctx context.Context, request [16]byte, kind build.Type, m wire.Record) error {
	if c, ok := w.cluster.(interface {
		DoAs(ctx context.Context, request [16]byte, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
	}); ok {
		_, err := c.DoAs(ctx, request, kind, m)
		return err
	}
	_, err := w.cluster.Do(ctx, kind, m)
	return err
}

// rulesLook is how often a worker polls the farm's rules while it waits for an upgrade.
// Polling adds nothing to the farm's log, unlike retrying a command.
const rulesLook = 10 * time.Second

// limitRisk tells the farm how much of its stake the worker puts at risk for one build. Farms with
// rules older than build.RulesSecured do not support the command, and may give the worker any
// build.
func (w *worker) limitRisk(ctx context.Context) error {
	maximum := escrow.Credits(w.config.MaxStake)
	_, err := w.cluster.Do(ctx, build.TypeLimit, &build.Limit{Most: w.stakeLimit(w.latest.Load())})
	var r *api.RefusedError
	if errors.As(err, &r) && r.Code == build.CodeMalformed {
		if maximum > 0 && !w.unlimited.Swap(true) {
			w.log.Warn("the farm's rules know no max_stake, so a build may lock all of the stake: the admin can switch them with gavel cluster rules newest", "max_stake", maximum)
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("limiting the stake for one build to %s credits: %w", maximum, err)
	}
	if w.unlimited.Swap(false) {
		w.log.Info("the farm's rules know max_stake now", "max_stake", maximum)
	}
	return nil
}

// limitLater waits until the farm's rules support a stake limit, and then calls limitRisk.
func (w *worker) limitLater(ctx context.Context) error {
	if err := w.awaitRule(ctx, build.RuleStakeLimit); err != nil {
		return err
	}
	return w.limitRisk(ctx)
}

// awaitRule waits until the farm has switched to a version of the protocol that includes the given rule.
func (w *worker) awaitRule(ctx context.Context, rule build.Rule) error {
	for {
		if rules, err := w.cluster.Rules(ctx); err == nil && rules.Has(rule) {
			return nil
		}
		if !retry.Pause(ctx, rulesLook) {
			return context.Cause(ctx)
		}
	}
}
