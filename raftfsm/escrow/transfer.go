package escrow

import (
	"fmt"

	"gavel/raftfsm/wire"
)

// TransferID identifies a transfer. It must be unique.
type TransferID = [32]byte

// TransferIDOf derives a transfer's id as the hash H("transfer": cluster ‖ subject ‖ round ‖ purpose ‖
// from ‖ to). subject is the build's id, or the request's id if the transfer belongs to no build. round
// distinguishes the transfers for a build's first runs, for its recheck and for its panel.
func TransferIDOf(cluster, subject [32]byte, round uint64, purpose string, from, to [32]byte) TransferID {
	return wire.NewHasher("transfer").Fixed(cluster).Fixed(subject).U64(round).Text(purpose).Fixed(from).Fixed(to).Sum()
}

// bucket is one of an account's three balances.
type bucket uint8

const (
	available bucket = iota + 1
	stake
	held
)

// Mint creates credits in the available balance of account `to`. It is used for an admin's command.
func (l *Ledger) Mint(id TransferID, to [32]byte, amount Credits) error {
	if err := l.create(id, Minted, to, amount); err != nil {
		return fmt.Errorf("minting %v to %x: %w", amount, to[:4], err)
	}
	return nil
}

func (l *Ledger) create(id TransferID, kind Kind, to [32]byte, amount Credits) error {
	e, err := l.beginOperation(id, amount)
	if err == nil {
		e.minted, err = e.minted.Add(amount)
	}
	if err == nil {
		err = e.put(to, available, amount)
	}
	if err != nil {
		return err
	}
	e.commitFinished(id)
	l.addBookings(Movement{ID: id, Kind: kind, To: to, Amount: amount})
	return nil
}

// Burn destroys credits in the available balance of account `from`.
func (l *Ledger) Burn(id TransferID, from [32]byte, amount Credits) error {
	e, err := l.beginOperation(id, amount)
	if err == nil {
		e.burned, err = e.burned.Add(amount)
	}
	if err == nil {
		err = e.take(from, available, amount)
	}
	if err != nil {
		return fmt.Errorf("burning %v of %x: %w", amount, from[:4], err)
	}
	e.commitFinished(id)
	l.addBookings(Movement{ID: id, Kind: BurnedUp, From: from, Amount: amount})
	return nil
}

// Transfer moves amount from one available balance to another. It returns ErrExists if id belongs to a
// pending or finished transfer. The ledger cannot detect a repeated id after Retire has forgotten the id,
// so the state machine itself must ensure that no build or request runs twice.
func (l *Ledger) Transfer(id TransferID, from, to [32]byte, amount Credits) error {
	err := l.moveOnce(id, from, available, to, available, amount)
	if err != nil {
		return fmt.Errorf("transferring %v from %x to %x: %w", amount, from[:4], to[:4], err)
	}
	return nil
}

// StakeDeposit moves amount from the account's available balance to its stake.
func (l *Ledger) StakeDeposit(id TransferID, account [32]byte, amount Credits) error {
	err := l.moveOnce(id, account, available, account, stake, amount)
	if err != nil {
		return fmt.Errorf("depositing %v as stake of %x: %w", amount, account[:4], err)
	}
	return nil
}

// StakeWithdraw moves amount from the account's free stake to its available balance. The caller must check
// that the waiting period for withdrawals (the unbonding time) has passed.
func (l *Ledger) StakeWithdraw(id TransferID, account [32]byte, amount Credits) error {
	err := l.moveOnce(id, account, stake, account, available, amount)
	if err != nil {
		return fmt.Errorf("withdrawing %v of the stake of %x: %w", amount, account[:4], err)
	}
	return nil
}

func (l *Ledger) moveOnce(id TransferID, from [32]byte, source bucket, to [32]byte, target bucket, amount Credits) error {
	e, err := l.beginOperation(id, amount)
	if err == nil {
		err = e.move(from, source, to, target, amount)
	}
	if err != nil {
		return err
	}
	e.commitFinished(id)
	kind := Moved
	switch {
	case source == stake:
		kind = Withdrawn
	case target == stake:
		kind = Deposited
	}
	l.addBookings(Movement{ID: id, Kind: kind, From: from, To: to, Amount: amount})
	return nil
}

// Finished reports whether the transfer with this id has completed, and Retire has not yet forgotten it.
func (l *Ledger) Finished(id TransferID) bool {
	_, ok := l.finished[id]
	return ok
}

// Retire forgets the finished transfers of a build or request that is over, so that the ledger does not
// grow without limit. If any of the transfers is not finished, Retire returns an error and forgets none.
func (l *Ledger) Retire(ids ...TransferID) error {
	for _, id := range ids {
		if !l.Finished(id) {
			return fmt.Errorf("retiring transfer %x: %w: the transfer is still pending or does not exist", id[:4], ErrRefused)
		}
	}
	for _, id := range ids {
		delete(l.finished, id)
		l.touchedTransfers[id] = struct{}{}
	}
	return nil
}

// entry is an operation that is being prepared. It holds copies of the rows that change. commit writes all
// the rows back, and a failed operation writes none.
type entry struct {
	ledger         *Ledger
	rows           []*row
	minted, burned Credits
}

// beginOperation prepares an operation under a new id.
func (l *Ledger) beginOperation(id TransferID, amount Credits) (*entry, error) {
	_, isPending := l.pendings[id]
	if isPending || l.Finished(id) {
		return nil, fmt.Errorf("transfer %x: %w", id[:4], ErrExists)
	}
	if amount < 0 || !amount.Valid() {
		return nil, ErrAmount
	}
	if len(l.pendings)+len(l.finished) >= MaxTransfers {
		return nil, fmt.Errorf("%w: it has reached its limit of %d transfers in progress", ErrFull, MaxTransfers)
	}
	return l.entry(), nil
}

func (l *Ledger) entry() *entry {
	return &entry{ledger: l, minted: l.minted, burned: l.burned}
}

// row returns the operation's copy of an account.
func (e *entry) row(id [32]byte) (*row, error) {
	for _, r := range e.rows {
		if r.ID == id {
			return r, nil
		}
	}
	r, ok := e.ledger.accounts[id]
	if !ok {
		return nil, fmt.Errorf("account %x: %w", id[:4], ErrUnknown)
	}
	e.rows = append(e.rows, &r)
	return &r, nil
}

func (e *entry) take(id [32]byte, b bucket, amount Credits) error {
	r, err := e.row(id)
	if err != nil {
		return err
	}
	balance := r.balance(b)
	if *balance < amount {
		return fmt.Errorf("account %x has only %v credits: %w", id[:4], *balance, ErrInsufficient)
	}
	*balance -= amount
	return nil
}

func (e *entry) put(id [32]byte, b bucket, amount Credits) error {
	r, err := e.row(id)
	if err != nil {
		return err
	}
	balance := r.balance(b)
	*balance, err = balance.Add(amount)
	return err
}

func (e *entry) move(from [32]byte, source bucket, to [32]byte, target bucket, amount Credits) error {
	if err := e.take(from, source, amount); err != nil {
		return err
	}
	return e.put(to, target, amount)
}

func (e *entry) commitFinished(id TransferID) {
	e.commit()
	e.ledger.finished[id] = struct{}{}
	e.ledger.touchedTransfers[id] = struct{}{}
}

// commit writes the rows back. It panics if an invariant is broken, because going on
// would copy the damage to every replica.
func (e *entry) commit() {
	l := e.ledger
	total := l.total
	for _, r := range e.rows {
		old := l.accounts[r.ID]
		total = mustSum(total, -old.Available, -old.Held, -old.Stake, r.Available, r.Held, r.Stake)
		if r.Available < 0 || r.Held < 0 || r.Stake < 0 || r.pendings < 0 {
			panic(fmt.Sprintf("escrow: account %x below zero: %+v", r.ID[:4], *r))
		}
	}
	if total != mustSum(e.minted, -e.burned) {
		panic(fmt.Sprintf("escrow: balances sum to %v, minted %v less burned %v", total, e.minted, e.burned))
	}
	for _, r := range e.rows {
		l.accounts[r.ID] = *r
		l.touchedAccounts[r.ID] = struct{}{}
	}
	l.total, l.minted, l.burned = total, e.minted, e.burned
}

// mustSum adds amounts whose sum, by the invariants, stays in range.
func mustSum(amounts ...Credits) Credits {
	var sum Credits
	for _, amount := range amounts {
		next, err := sum.Add(amount)
		if err != nil {
			panic(fmt.Sprintf("escrow: summing %v: %v", amounts, err))
		}
		sum = next
	}
	return sum
}
