package payments

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/money/bank"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Bank is the treasurer's interface to the real bank, which receives the money for deposits and makes the farm's
// payouts.
type Bank interface {
	// Incoming lists the payments that have arrived, including payments that it has listed before. problems describes the
	// entries that it could not read.
	Incoming(context.Context) (payments []bank.Payment, problems []error)
	// Pay executes a payout order. However often it is called, it pays each reference at most once, and never pays a
	// reference that it has refused. An error means that the outcome is unknown.
	Pay(context.Context, bank.Payment) (bank.Answer, error)
}

// Treasurer records a bank's incoming payments as deposits in the farm, and orders the bank to pay the farm's payouts.
// Several treasurers may run at once with the same key and the same bank.
type Treasurer struct {
	Farm Farm
	Bank Bank
	// Dir is the directory that records the payments which named no account. It is created when it is needed.
	Dir string

	sent map[string]bool // payouts that the farm has told this loop itself are sent, by reference
}

// Event reports a deposit or payout that a treasurer's round has completed, or a payout whose outcome is still unknown.
type Event struct {
	What      string `json:"event"` // deposited, paid, returned or unknown
	Reference string `json:"reference"`
	Account   string `json:"account"`
	Amount    int64  `json:"amount"`           // in micro-credits
	Reason    string `json:"reason,omitempty"` // the bank's, which never goes to the farm
}

// Round is one pass over the bank's payments and the farm's payouts.
type Round struct {
	Events []Event
	// Problems are errors that a person must resolve. Each concerns one payment, payout or file, and has not stopped the
	// round.
	Problems []error
}

func (r *Round) add(what string, p bank.Payment, reason string) {
	r.Events = append(r.Events, Event{what, p.Reference, p.Account, int64(p.Amount), reason})
}

func (r *Round) problem(format string, args ...any) {
	r.Problems = append(r.Problems, fmt.Errorf(format, args...))
}

// Round books new deposits and processes the open payouts once. It returns an error if the farm did not answer, or if
// the key is not the treasurer's. The next round continues the unfinished work.
func (t *Treasurer) Round(ctx context.Context) (r Round, _ error) {
	own, err := t.Farm.Books(ctx, &gavelv1.BooksRequest{Current: t.sent == nil})
	if err != nil {
		return r, err
	}
	if err := MustBeTreasurer(own); err != nil {
		return r, err
	}
	if err := t.deposit(ctx, &r); err != nil {
		return r, err
	}
	was := t.sent
	t.sent = map[string]bool{}
	for _, p := range own.Payouts {
		switch {
		case p.State == build.PayoutSent.String() && !bytes.Equal(p.SentBy, own.Account):
			r.problem("payout %s of %s was sent by a former treasurer: ask its bank, then run gavel treasurer confirm or return", p.Reference, p.Name)
		case p.State == build.PayoutSent.String(), p.State == build.PayoutHeld.String() && p.Waits == "":
			if err := t.pay(ctx, &r, p, was[p.Reference]); err != nil {
				return r, err
			}
		}
	}
	return r, nil
}

// ErrNotTreasurer says that a command needs another key, or a farm with a treasurer.
var ErrNotTreasurer = errors.New("your key is not the treasurer's key")

// MustBeTreasurer returns an error that wraps ErrNotTreasurer unless own describes the account of the farm's treasurer.
func MustBeTreasurer(own *gavelv1.BooksResponse) error {
	switch {
	case len(own.Treasurer) == 0:
		return refusal.Because(fmt.Errorf("%w: the farm has no treasurer, so it has no deposits or payouts. The admin can create credits with gavel account mint, or name a treasurer with gavel treasurer set", ErrNotTreasurer))
	case !bytes.Equal(own.Treasurer, own.Account):
		return refusal.Because(fmt.Errorf("%w: give the key of the account %s with --key", ErrNotTreasurer, own.TreasurerName))
	}
	return nil
}

// pay marks one payout as sent, orders the bank to pay it, and books the bank's answer. If the process is killed, the
// payout stays held or sent, and the next round asks the bank again with the same reference.
func (t *Treasurer) pay(ctx context.Context, r *Round, p *gavelv1.Payout, sent bool) error {
	if !sent { // from here on its owner cannot cancel it
		switch err := Step(ctx, t.Farm, p, build.PayoutSent); {
		case refusedWith(err) == build.CodeWrongState, refusedWith(err) == build.CodeRefused:
			return nil // it has ended meanwhile, or waits again
		case err != nil:
			return err
		}
	}
	t.sent[p.Reference] = true
	order := bank.Payment{Reference: p.Reference, Account: p.Name, Amount: escrow.Credits(p.Amount)}
	answer, err := t.Bank.Pay(ctx, order)
	end := build.PayoutPaid
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		r.problem("payout %s of %s stays open: %w", p.Reference, p.Name, err)
		return nil
	case answer.Status == bank.Refused:
		end = build.PayoutReturned
	case answer.Status != bank.Paid:
		r.add(bank.Unknown, order, answer.Reason)
		return nil
	}
	switch err := Step(ctx, t.Farm, p, end); {
	case err == nil:
		r.add(end.String(), order, answer.Reason)
	case refusedWith(err) == build.Done:
		return err
	default:
		r.problem("the bank says that payout %s of %s is %s, but the farm does not book that: %w", p.Reference, p.Name, answer.Status, err)
	}
	return nil
}

// deposit books the payments that the farm does not have yet.
func (t *Treasurer) deposit(ctx context.Context, r *Round) error {
	payments, problems := t.Bank.Incoming(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	r.Problems = append(r.Problems, problems...)
	var accounts map[string]build.ID
	for part := range slices.Chunk(distinct(r, payments), maxReferences) {
		fresh, err := t.unbooked(ctx, r, part)
		if err == nil && len(fresh) > 0 && accounts == nil {
			accounts, err = t.currentAccounts(ctx)
		}
		if err != nil {
			return err
		}
		for _, p := range fresh {
			id, known := accounts[p.Account]
			misnamed, err := t.wasMisnamed(p)
			if err == nil && !known && !misnamed {
				err = t.recordMisnamed(p)
			}
			if err != nil {
				return fmt.Errorf("%w: %w. Correct the name %q of payment %q, or repair that directory", ErrNoMemory, err, p.Account, p.Reference)
			}
			if misnamed || !known {
				r.Problems = append(r.Problems, misnamedProblem(p))
				continue
			}
			switch receipt, err := t.Farm.Do(ctx, build.TypeDeposit, &build.Deposit{Reference: p.Reference, Account: id, Amount: p.Amount}); {
			case refusedWith(err) != build.Done:
				r.problem("payment %q is not booked: %w", p.Reference, err)
			case err != nil:
				return err
			case receipt.Detail == "":
				r.add("deposited", p, "")
			}
		}
	}
	return nil
}

// currentAccounts returns the ids of accounts by their names, including an account that was just opened at another
// coordinator.
func (t *Treasurer) currentAccounts(ctx context.Context) (map[string]build.ID, error) {
	if _, err := t.Farm.Books(ctx, &gavelv1.BooksRequest{Current: true}); err != nil {
		return nil, err
	}
	return t.Farm.Accounts(ctx)
}

// distinct removes duplicate payments. If the bank lists one reference with different contents, distinct drops all its
// payments and reports a problem to r.
func distinct(r *Round, payments []bank.Payment) (out []bank.Payment) {
	first, unclear := map[string]bank.Payment{}, map[string]bool{}
	for _, p := range payments {
		switch q, seen := first[p.Reference]; {
		case !seen:
			first[p.Reference], out = p, append(out, p)
		case q != p:
			unclear[p.Reference] = true
			r.problem("payment %q is listed as %s credits for %q and as %s for %q: correct one of them", p.Reference, q.Amount, q.Account, p.Amount, p.Account)
		}
	}
	return slices.DeleteFunc(out, func(p bank.Payment) bool { return unclear[p.Reference] })
}

// unbooked returns those of the payments that the farm has not recorded as deposits yet. It finds them with a read-only
// query. Sending a deposit command for every payment would be safe too, but each old payment would add a useless
// command to the farm's log.
func (t *Treasurer) unbooked(ctx context.Context, r *Round, payments []bank.Payment) (out []bank.Payment, _ error) {
	var ask gavelv1.BooksRequest
	for _, p := range payments {
		ask.References = append(ask.References, p.Reference)
	}
	answer, err := t.Farm.Books(ctx, &ask)
	if err != nil {
		return nil, err
	}
	booked := map[string]bank.Payment{}
	for _, d := range answer.Deposits {
		booked[d.Reference] = bank.Payment{Reference: d.Reference, Account: d.Name, Amount: escrow.Credits(d.Amount)}
	}
	for _, p := range payments {
		if b, ok := booked[p.Reference]; !ok {
			out = append(out, p)
		} else if b != p {
			r.problem("payment %q was booked as %s credits for %s, and the bank now lists %s for %q: each payment needs its own reference", p.Reference, b.Amount, b.Account, p.Amount, p.Account)
		}
	}
	return out, nil
}
