package worker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// owedRecord says that a worker registered without its stake, because its account did not
// have it, and has yet to deposit it. It outlives a restart.
type owedRecord struct{ Request [16]byte }

// Code is the canonical encoding.
func (r *owedRecord) Code(c *wire.Coder) { c.Bytes16(&r.Request) }

const (
	// depositFirst and depositMost limit the time between two tries to deposit a stake. Each
	// try that the farm refuses is an entry of its log.
	depositFirst = 5 * time.Second
	depositMost  = 5 * time.Minute
)

// shortOfFunds says that an account cannot pay for a command.
func shortOfFunds(err error) bool {
	var r *api.RefusedError
	return errors.As(err, &r) && r.Code == build.CodeFunds
}

// owedKey is the key of the record: another farm or account has another one.
func (w *worker) owedKey() build.ID {
	return wire.NewHasher("owed stake").Fixed(w.farm).Fixed(build.AccountID(w.key)).Sum()
}

// registerWithout registers a worker whose account does not have the stake. A new worker's
// account is opened by its registration, so it can only be given credits afterwards.
func (w *worker) registerWithout(ctx context.Context, m *build.Register) error {
	stake := m.Stake
	m.Stake = 0
	if _, err := w.cluster.Do(ctx, build.TypeRegister, m); err != nil {
		return err
	}
	var owed owedRecord
	_, _ = rand.Read(owed.Request[:]) // never fails
	if err := w.records.Put(shelfOwed, w.owedKey(), &owed); err != nil {
		return err
	}
	w.log.Warn("registered without a stake, so there is no work in auctions yet: have the admin run gavel account mint", "name", m.Name, "stake", stake)
	return nil
}

// owes says whether a stake has yet to be deposited. Once the account has any, whoever
// deposited it, the worker adds nothing by itself.
func (w *worker) owes(a *gavelv1.Assignments) bool {
	found, err := w.records.Get(shelfOwed, w.owedKey(), new(owedRecord))
	if !found || err != nil {
		return false
	}
	if a.Stake > 0 || w.config.Stake == 0 {
		if err := w.records.Delete(shelfOwed, w.owedKey()); err != nil {
			w.log.Warn("the journal still says that a stake is missing", "why", err)
		}
		return false
	}
	return true
}

// deposit puts up the stake that the account lacked before. A repeated deposit has the same
// request id, so that the farm carries it out once.
func (w *worker) deposit(ctx context.Context) error {
	var owed owedRecord
	if found, err := w.records.Get(shelfOwed, w.owedKey(), &owed); !found || err != nil {
		return err
	}
	if !retry.Pause(ctx, w.untilDeposit()) {
		return context.Cause(ctx)
	}
	stake := escrow.Credits(w.config.Stake)
	err := w.repeat(ctx, owed.Request, build.TypeStake, &build.Stake{Amount: stake})
	if shortOfFunds(err) {
		err = fmt.Errorf("%w for credits: %w", errWaits, err)
	}
	if err != nil {
		return fmt.Errorf("depositing the stake of %s credits, which `gavel account mint %s %s` gives the account: %w", stake, w.config.Name, stake, err)
	}
	w.log.Info("deposited the stake", "stake", stake)
	return w.records.Delete(shelfOwed, w.owedKey())
}

// untilDeposit is how long to wait before the next try: the longer, the more tries were in vain.
func (w *worker) untilDeposit() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	wait := w.depositWait
	w.depositWait = min(max(2*wait, depositFirst), depositMost)
	return wait
}

// repeat sends a command that must be carried out once, however often it is sent.
func (w *worker) repeat(ctx context.Context, request [16]byte, kind build.Type, m wire.Record) error {
	if c, ok := w.cluster.(interface {
		DoAs(ctx context.Context, request [16]byte, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
	}); ok {
		_, err := c.DoAs(ctx, request, kind, m)
		return err
	}
	_, err := w.cluster.Do(ctx, kind, m)
	return err
}
