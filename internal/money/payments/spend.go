package payments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/durable"
	"gavel/internal/base/hostos"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Spender sends an account's transfers and payouts so that a retry does not pay twice. It saves each order's number in
// a file until the outcome has been reported. After a crash or an unknown outcome, the same order gets the same number
// again.
type Spender struct {
	Farm Farm
	// Dir is the directory for the pending orders of one farm. If it cannot be created, an order is safe to repeat only if
	// the caller sets its Number.
	Dir string
}

// Spent is a transfer or payout that the farm has accepted.
type Spent struct {
	build.Spend
	From     string
	Movement escrow.TransferID
	Before   bool // an earlier command has made it
}

// Spend sends a transfer or payout, and calls report if the farm has accepted it. An Amount of 0 means all available
// credits, and a Number of 0 means the next number. It returns the order as it was last sent.
func (s Spender) Spend(ctx context.Context, order build.Spend, report func(Spent) error) (build.Spend, error) {
	unlock, kept, err := s.lock(ctx)
	if err != nil {
		return order, err
	}
	defer unlock()
	for {
		own, err := s.Farm.Books(ctx, &gavelv1.BooksRequest{Current: true})
		if err != nil {
			return order, err
		}
		var n pendingFile
		if kept {
			n = pendingFile(filepath.Join(s.Dir, fmt.Sprintf("%x", wire.NewHasher("spend").Var(own.Account).Fixed(order.To).I64(int64(order.Amount)).Sum())))
		}
		m, again, err := n.prepare(order, own)
		if err != nil {
			return m, err
		}
		kind := build.TypeTransfer
		if m.To == (build.ID{}) {
			kind = build.TypePayout
		}
		receipt, err := s.Farm.Do(ctx, kind, &m)
		code, before := refusedWith(err), err == nil && receipt.Detail != ""
		switch {
		case order.Number == 0 && (code == build.CodeExists || before && !again): // another machine has taken the number
			if err := n.drop(); err != nil {
				return m, err
			}
		case err == nil:
			spent := Spent{Spend: m, From: own.Name, Before: before}
			copy(spent.Movement[:], receipt.Subject)
			if err := report(spent); err != nil {
				return m, err
			}
			return m, n.drop()
		case code != build.Done && !again, code == build.CodeFunds, code == build.CodeRefused, code == build.CodeWrongState:
			return m, errors.Join(err, n.drop())
		default: // this try or an earlier one may have been carried out
			return m, err
		}
	}
}

// lock locks the directory s.Dir, so that only one of this user's commands sends money at a time. Without the lock, a
// command could find the saved order of another running command, and mistake it for one left by a crash. The result
// `kept` is false if the directory cannot be used, and nothing is locked then.
func (s Spender) lock(ctx context.Context) (unlock func(), kept bool, _ error) {
	_ = os.MkdirAll(s.Dir, 0o700) // the next line fails too
	f, err := os.OpenFile(filepath.Join(s.Dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return func() {}, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	if err := hostos.Lock(ctx, f); err != nil {
		return nil, false, errors.Join(refusal.Because(lockFailure(f.Name(), err)), f.Close())
	}
	return func() { _ = f.Close() }, true, nil
}

// lockFailure explains an error of hostos.Lock. It blames another command only if the lock is held.
func lockFailure(path string, err error) error {
	if errors.Is(err, hostos.ErrLocked) {
		return fmt.Errorf("another transfer or payout still holds the lock on %s. Try again when that command has ended", path)
	}
	return fmt.Errorf("locking %s: %v", path, err)
}

// lockTimeout limits the wait for the lock on a Spender's directory. It is longer than another command waits for a
// farm.
const lockTimeout = 2 * time.Minute

// pendingFile is the path of a file that stores an order until its outcome has been reported. It is empty if pending orders
// are not saved.
type pendingFile string

// prepare returns the transfer or payout to send. If an earlier command has saved one in the file n, prepare returns
// that one. Otherwise it completes the argument `order` with a sequence number and an amount, where these are 0, and
// saves it in the file. The result `again` is true if the returned order may have been sent before.
func (n pendingFile) prepare(order build.Spend, own *gavelv1.BooksResponse) (m build.Spend, again bool, _ error) {
	switch raw, err := os.ReadFile(string(n)); {
	case err == nil && wire.Decode(raw, &m) != nil:
		return order, false, refusal.Because(fmt.Errorf("%s is damaged, so gavel cannot tell whether this command has already moved credits: check with gavel account, then remove that file", n))
	case err == nil && cmp.Or(order.Number, m.Number) == m.Number:
		return m, true, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return order, false, err
	}
	m = order
	m.Number = cmp.Or(m.Number, own.NextNumber)
	if m.Amount = cmp.Or(m.Amount, escrow.Credits(own.Available-own.Debt)); m.Amount <= 0 {
		if own.Loan > 0 {
			return m, false, refusal.Because(fmt.Errorf("%s owes %s credits for its stake, and its earnings repay this debt first", own.Name, escrow.Credits(own.Loan)))
		}
		return m, false, refusal.Because(fmt.Errorf("%s has no credits available", own.Name))
	}
	if n == "" {
		return m, order.Number != 0, nil
	}
	return m, order.Number != 0, durable.File{Temp: ".note-*"}.Write(string(n), wire.Encode(&m))
}

func (n pendingFile) drop() error {
	if n == "" {
		return nil
	}
	return os.Remove(string(n))
}
