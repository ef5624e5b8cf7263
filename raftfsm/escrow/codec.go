package escrow

import "gavel/raftfsm/wire"

// Code encodes or decodes an account, and refuses a negative balance.
func (a *Account) Code(c *wire.Coder) {
	c.Bytes32(&a.ID)
	c.U8((*uint8)(&a.Role))
	c.String(&a.Name, MaxNameBytes)
	a.Available.Code(c)
	a.Held.Code(c)
	a.Stake.Code(c)
	if !a.Role.valid() || a.Available < 0 || a.Held < 0 || a.Stake < 0 {
		c.Refuse("account %x has an unknown role or a negative balance", a.ID[:4])
	}
}

// Code encodes or decodes a pending transfer.
func (p *Pending) Code(c *wire.Coder) {
	c.Bytes32(&p.ID)
	c.Bytes32(&p.From)
	c.U8((*uint8)(&p.Source))
	p.Amount.Code(c)
	if !p.Source.valid() || p.Amount < 0 {
		c.Refuse("pending transfer %x has an unknown source or a negative amount", p.ID[:4])
	}
}

// Code encodes or decodes the whole ledger. The cluster id and the minted and burned totals come first.
// The accounts, pending transfers and finished transfers follow, each sorted by id. Decoding refuses
// unsorted lists and a ledger whose invariants do not hold. Decoding into a ledger created by New also
// refuses another cluster's data. The sets of touched ids are not encoded.
func (l *Ledger) Code(c *wire.Coder) {
	cluster, minted, burned := l.cluster, l.minted, l.burned
	var accounts []Account
	var pendings []Pending
	var finished []TransferID
	if !c.Decoding() {
		accounts = l.Accounts()
		for _, id := range wire.SortedKeys(l.pendings, wire.Compare32) {
			pendings = append(pendings, l.pendings[id])
		}
		finished = wire.SortedKeys(l.finished, wire.Compare32)
	}
	c.Bytes32(&cluster)
	minted.Code(c)
	burned.Code(c)
	wire.Records(c, &accounts, MaxAccounts)
	wire.Records(c, &pendings, MaxTransfers)
	wire.List(c, &finished, MaxTransfers, (*wire.Coder).Bytes32)
	if !c.Decoding() || c.Err() != nil {
		return
	}
	if l.cluster != ([32]byte{}) && l.cluster != cluster {
		c.Refuse("the ledger belongs to cluster %x, but this is cluster %x", cluster[:4], l.cluster[:4])
		return
	}
	decoded := New(cluster)
	decoded.minted, decoded.burned = minted, burned
	decoded.loadRecords(c, accounts, pendings, finished)
	if c.Err() == nil {
		*l = *decoded
	}
}

// loadRecords loads the decoded lists into the ledger and marks every record as touched. It refuses a ledger that
// no sequence of operations could have made.
func (l *Ledger) loadRecords(c *wire.Coder, accounts []Account, pendings []Pending, finished []TransferID) {
	for i, a := range accounts {
		if i > 0 && wire.Compare32(accounts[i-1].ID, a.ID) >= 0 {
			c.Refuse("accounts out of order")
			return
		}
		l.accounts[a.ID] = row{Account: a}
		l.touchedAccounts[a.ID] = struct{}{}
	}
	for i, p := range pendings {
		r, ok := l.accounts[p.From]
		if !ok || (i > 0 && wire.Compare32(pendings[i-1].ID, p.ID) >= 0) {
			c.Refuse("pending transfers are out of order or refer to an unknown account")
			return
		}
		r.pendings++
		l.accounts[p.From] = r
		l.pendings[p.ID] = p
		l.touchedTransfers[p.ID] = struct{}{}
	}
	for i, id := range finished {
		_, isPending := l.pendings[id]
		if isPending || (i > 0 && wire.Compare32(finished[i-1], id) >= 0) {
			c.Refuse("finished transfers out of order or still pending")
			return
		}
		l.finished[id] = struct{}{}
		l.touchedTransfers[id] = struct{}{}
	}
	l.total, _ = l.minted.Sub(l.burned) // Check refuses a total that is out of range
	if err := l.Check(); err != nil {
		c.Refuse("%v", err)
	}
}
