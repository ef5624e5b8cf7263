package escrow

import "fmt"

// PayIn books money that a bank has received for an account. It counts as minted.
func (l *Ledger) PayIn(id TransferID, to [32]byte, amount Credits) error {
	if err := l.create(id, PaidIn, to, amount); err != nil {
		return fmt.Errorf("paying %v in for %x: %w", amount, to[:4], err)
	}
	return nil
}

// PayOut ends a pending transfer whose amount a bank has paid to its owner. It counts as burned.
func (l *Ledger) PayOut(id TransferID) error {
	p, ok := l.pendings[id]
	if !ok {
		return fmt.Errorf("paying out transfer %x: %w", id[:4], ErrNotPending)
	}
	e := l.entry()
	if err := e.take(p.From, held, p.Amount); err != nil {
		return fmt.Errorf("paying out transfer %x: %w", id[:4], err)
	}
	e.burned = mustSum(e.burned, p.Amount) // at most what was minted
	r, _ := e.row(p.From)                  // found a moment ago
	r.pendings--
	delete(l.pendings, id)
	e.commitFinished(id)
	l.note(Movement{ID: id, Kind: PaidOut, From: p.From, Amount: p.Amount})
	return nil
}
