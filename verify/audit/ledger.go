package audit

import (
	"fmt"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A balance is one account in the audit's own ledger. The log's movements do not distinguish stake from other
// credits, so Free includes the stake.
type balance struct{ Free, Held escrow.Credits }

// Code encodes or decodes p in the canonical wire format.
func (p *balance) Code(c *wire.Coder) { p.Free.Code(c); p.Held.Code(c) }

// ledger is the audit's own simple ledger. It only adds and subtracts the money movements that the log shows. The audit
// compares it with the state machine's balances, to find mistakes in the state machine's bookkeeping.
type ledger struct {
	balances       map[raftfsm.ID]balance
	pending        map[escrow.TransferID]escrow.Credits
	minted, burned escrow.Credits
	// deposits is the share of the minted credits that a treasurer paid in. payouts is the share of the burned credits that were paid out.
	deposits, payouts escrow.Credits
}

// newLedger returns a ledger in which every founding account has its initial credits.
func newLedger(g *raftfsm.Genesis) *ledger {
	l := &ledger{balances: map[raftfsm.ID]balance{}, pending: map[escrow.TransferID]escrow.Credits{}}
	found := func(key []byte) {
		id := build.AccountID(key)
		p := l.balances[id]
		p.Free += g.Drop
		l.balances[id] = p
		l.minted += g.Drop
	}
	for i := range g.Coordinators {
		found(g.Coordinators[i].Key)
	}
	for i := range g.Founders {
		found(g.Founders[i].Key)
	}
	return l
}

// record applies an entry's movements and compares the accounts with the balances that the entry states.
// It calls fault for each difference.
func (l *ledger) record(e *raftfsm.Entry, fault func(field, want, got string)) {
	moved := map[raftfsm.ID]bool{}
	for i := range e.Movements {
		m := &e.Movements[i]
		if why := l.post(m, moved); why != "" {
			fault(fmt.Sprintf("entry %d movement %d (%v)", e.Index, i, m.Kind), "a movement that double-entry bookkeeping allows", why)
		}
	}
	for i := range e.Balances {
		x := &e.Balances[i]
		p := l.balances[x.Account]
		delete(moved, x.Account)
		free, err := x.Available.Add(x.Stake)
		switch {
		case x.Available < 0 || x.Held < 0 || x.Stake < 0 || err != nil:
			fault(l.field(e, x.Account), "no negative amount", fmt.Sprintf("%v available, %v held, %v stake", x.Available, x.Held, x.Stake))
		case free != p.Free || x.Held != p.Held:
			fault(l.field(e, x.Account), fmt.Sprintf("%v free and %v held, according to the movements", p.Free, p.Held), fmt.Sprintf("%v free, %v held", free, x.Held))
		case x.Gone && p != balance{}:
			fault(l.field(e, x.Account), "an empty account (the account is closed)", fmt.Sprintf("%v free, %v held", p.Free, p.Held))
		}
		if x.Gone {
			delete(l.balances, x.Account)
		}
	}
	for id := range moved { // any iteration order will do, because reporting one fault is enough
		fault(l.field(e, id), "a record of the account's balance (a movement changed the balance)", "absent")
		return
	}
}

func (l *ledger) field(e *raftfsm.Entry, id raftfsm.ID) string {
	return fmt.Sprintf("entry %d balance of %x", e.Index, id[:8])
}

// post applies one movement. It returns the reason why the movement is invalid, or "".
func (l *ledger) post(m *escrow.Movement, moved map[raftfsm.ID]bool) string {
	if m.Amount < 0 || !m.Amount.Valid() {
		return fmt.Sprintf("an amount of %v", m.Amount)
	}
	why := ""
	put := func(id raftfsm.ID, free, held escrow.Credits) {
		p := l.balances[id]
		p.Free, p.Held = p.Free+free, p.Held+held
		l.balances[id] = p
		moved[id] = true
		if p.Free < 0 || p.Held < 0 || !p.Free.Valid() || !p.Held.Valid() {
			why = fmt.Sprintf("%x is left with %v free and %v held", id[:8], p.Free, p.Held)
		}
	}
	switch m.Kind {
	case escrow.Minted, escrow.PaidIn:
		put(m.To, m.Amount, 0)
		l.minted += m.Amount
		if m.Kind == escrow.PaidIn {
			l.deposits += m.Amount
		}
	case escrow.BurnedUp:
		put(m.From, -m.Amount, 0)
		l.burned += m.Amount
	case escrow.PaidOut:
		if why := l.release(m, true); why != "" {
			return why
		}
		put(m.From, 0, -m.Amount)
		l.burned += m.Amount
		l.payouts += m.Amount
	case escrow.Moved:
		put(m.From, -m.Amount, 0)
		put(m.To, m.Amount, 0)
	case escrow.Deposited, escrow.Withdrawn:
		if m.From != m.To {
			return "a stake that moves to another account"
		}
		put(m.From, 0, 0)
	case escrow.HeldBack:
		if _, twice := l.pending[m.ID]; twice {
			return "a second hold for the same transfer"
		}
		l.pending[m.ID] = m.Amount
		put(m.From, -m.Amount, m.Amount)
	case escrow.Posted:
		if why := l.release(m, false); why != "" {
			return why
		}
		put(m.From, 0, -m.Amount)
		put(m.To, m.Amount, 0)
	case escrow.Returned:
		if why := l.release(m, true); why != "" {
			return why
		}
		put(m.From, m.Amount, -m.Amount)
	default:
		return "an unknown kind of movement"
	}
	return why
}

// release subtracts m.Amount from the credits held for a pending transfer. If `last` is true, no credits may
// remain held. The result says why the movement is invalid, or is "".
func (l *ledger) release(m *escrow.Movement, last bool) string {
	held, ok := l.pending[m.ID]
	if !ok {
		return "a release of credits for a transfer that has none on hold"
	}
	held -= m.Amount
	switch {
	case held < 0 || last && held != 0:
		return fmt.Sprintf("the total released for the transfer differs by %v from the amount held", held)
	case last:
		delete(l.pending, m.ID)
	default:
		l.pending[m.ID] = held
	}
	return ""
}

// sum checks that the total of all accounts equals minted minus burned credits. It describes a mismatch, or returns "".
func (l *ledger) sum() string {
	if total := l.total(); total != l.minted-l.burned {
		return fmt.Sprintf("%v in all accounts, but minted minus burned credits are %v", total, l.minted-l.burned)
	}
	return ""
}

func (l *ledger) total() (total escrow.Credits) {
	for _, p := range l.balances { // the order does not affect the sum
		total += p.Free + p.Held
	}
	return total
}

// Code encodes or decodes l in the canonical wire format.
func (l *ledger) Code(c *wire.Coder) {
	wire.SortedMap(c, &l.balances, 1<<24, wire.Compare32, (*wire.Coder).Bytes32, func(c *wire.Coder, p *balance) { p.Code(c) })
	wire.SortedMap(c, &l.pending, 1<<24, func(x, y escrow.TransferID) int { return wire.Compare32(x, y) },
		func(c *wire.Coder, id *escrow.TransferID) { c.Bytes32((*[32]byte)(id)) }, func(c *wire.Coder, v *escrow.Credits) { v.Code(c) })
	l.minted.Code(c)
	l.burned.Code(c)
	l.deposits.Code(c)
	l.payouts.Code(c)
}
