package escrow

import "fmt"

// PayIn credits an account with money that the bank has received for it. The amount is added to the
// ledger's minted total.
func (l *Ledger) PayIn(id TransferID, to [32]byte, amount Credits) error {
	if err := l.create(id, PaidIn, to, amount); err != nil {
		return fmt.Errorf("paying %v in for %x: %w", amount, to[:4], err)
	}
	return nil
}

// PayOut ends a pending transfer after the bank has paid the amount to the account's owner. The amount
// leaves the ledger and is added to the burned total.
func (l *Ledger) PayOut(id TransferID) error {
	p, ok := l.pendings[id]
	if !ok {
		return fmt.Errorf("paying out transfer %x: %w", id[:4], ErrNotPending)
	}
	e := l.entry()
	if err := e.take(p.From, held, p.Amount); err != nil {
		return fmt.Errorf("paying out transfer %x: %w", id[:4], err)
	}
	e.burned = mustSum(e.burned, p.Amount) // cannot overflow, because the burned total never exceeds the minted total
	r, _ := e.row(p.From)                  // e.take has just found this row
	r.pendings--
	delete(l.pendings, id)
	e.commitFinished(id)
	l.addBookings(Movement{ID: id, Kind: PaidOut, From: p.From, Amount: p.Amount})
	return nil
}
