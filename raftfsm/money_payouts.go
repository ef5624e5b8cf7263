package raftfsm

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// These constants limit payouts.
const (
	maxOpenPayouts     = 16384 // all open payouts must fit into one response to the treasurer
	maxOpenPayoutsEach = 4
	maxListedPayouts   = 8                // payouts that the state keeps per account; older ones are only in the log
	leastPayout        = escrow.One / 100 // banks do not pay smaller amounts
)

// Payout is an account's request to exchange credits for money. It names no destination, because the
// log is public. Only the treasurer knows where each account's money goes.
type Payout struct {
	Account ID
	Number  uint64
	Amount  escrow.Credits
	State   build.PayoutState
	// Before is the number of builds that had been submitted when the payout was requested. A worker's payout waits until the worker's
	// earlier builds (Sequence < Before) have settled. If it waited for later builds too, a busy worker would never be paid.
	Before     uint64
	WallMillis int64 // when the payout was requested
	SentBy     ID    // the treasurer that sent the payout to the bank, or zero
}

// Code encodes or decodes a payout in its canonical form.
func (p *Payout) Code(c *wire.Coder) {
	c.Bytes32(&p.Account)
	c.U64(&p.Number)
	p.Amount.Code(c)
	c.U8((*uint8)(&p.State))
	c.U64(&p.Before)
	c.I64(&p.WallMillis)
	c.Bytes32(&p.SentBy)
}

// Movement returns the transfer id that all ledger movements of this payout share.
func (p *Payout) Movement(cluster ID) escrow.TransferID {
	return (&build.Spend{Number: p.Number}).Movement(cluster, p.Account)
}

// Payouts calls visit for the payouts of all accounts, sorted by account and number. visit's argument `waits` is the reason
// why a held payout cannot be sent to the bank yet, or "".
func (s *State) Payouts(visit func(p Payout, waits string)) {
	s.books.payouts(func(p Payout, waits string) {
		if p.State == build.PayoutHeld && s.membership.awaitsReconciliation() {
			waits = "the farm was recovered, and the treasurer has yet to run gavel treasurer reconcile"
		}
		visit(p, waits)
	})
}

// Owed returns a worker's unpaid fines.
func (s *State) Owed(worker ID) escrow.Credits { return s.participants.owed(worker) }

// Unbonding returns how much of an account's stake is being withdrawn, and the farm time at which the
// whole amount becomes available.
func (s *State) Unbonding(account ID) (amount escrow.Credits, at int64) {
	return s.participants.unbondingUntil(account)
}

func (ps *participants) unbondingUntil(account ID) (amount escrow.Credits, at int64) {
	for _, u := range ps.unbonds {
		if u.Account == account {
			amount, at = amount+u.Amount, u.At
		}
	}
	return amount, at
}

func (bk *treasuryBooks) payouts(visit func(p Payout, waits string)) {
	oldest := bk.builds.oldestBuildOfWorkers()
	for _, s := range sortedValues(bk.spenders) {
		for _, p := range s.Payouts {
			visit(p, bk.reasonToWait(&p, oldest))
		}
	}
}

// oldestBuildOfWorkers maps each worker to the Sequence of the oldest unsettled build in which the worker took part, by a bid or a run.
func (bs *builds) oldestBuildOfWorkers() map[ID]uint64 {
	oldest := map[ID]uint64{}
	for _, b := range slices.Backward(bs.liveInOrder()) {
		for _, id := range b.Named() {
			if id != b.Requester { // a requester's payout need not wait, because the build's cost is already in escrow
				oldest[id] = b.Sequence
			}
		}
	}
	return oldest
}

// reasonToWait returns the reason why a held payout cannot be sent to the bank yet, or "". It does not check for loans, because an
// account with a loan cannot have a payout.
func (bk *treasuryBooks) reasonToWait(p *Payout, oldest map[ID]uint64) string {
	sequence, engaged := oldest[p.Account]
	switch debt := bk.participants.owed(p.Account); {
	case p.State != build.PayoutHeld:
	case bk.keyrings.revoked(p.Account):
		return "the account's key is revoked"
	case debt > 0:
		return fmt.Sprintf("the account owes %s credits in fines, which its stake must pay", debt)
	case engaged && sequence < p.Before:
		return "earlier builds of this worker have not settled"
	}
	return ""
}

func (s *spender) open() (n int) {
	for i := range s.Payouts {
		if s.Payouts[i].State.Open() {
			n++
		}
	}
	return n
}

// payingOut returns the sum of an account's open payouts.
func (bk *treasuryBooks) payingOut(account ID) (sum escrow.Credits) {
	if s := bk.spenders[account]; s != nil {
		for i := range s.Payouts {
			if p := &s.Payouts[i]; p.State.Open() {
				sum += p.Amount
			}
		}
	}
	return sum
}

// requestPayout checks a payout request. If the request is valid, it puts the amount on hold in the ledger.
func (bk *treasuryBooks) requestPayout(s *spender, id escrow.TransferID, m *build.Spend) build.Outcome {
	switch {
	case bk.head.Treasurer == ID{}:
		return build.Refuse(build.CodeWrongState, "this farm has no treasurer, so its credits cannot be paid out. They can pay for builds: gavel account transfer moves them to a requester")
	case m.Amount < leastPayout:
		return build.Refuse(build.CodeRefused, "a payout must be at least %s credits", leastPayout)
	case s.open() >= maxOpenPayoutsEach || bk.open >= maxOpenPayouts:
		return build.Refuse(build.CodeBusy, "too many payouts are open (%d of this account, %d in total): wait for the treasurer, or cancel a payout", s.open(), bk.open)
	}
	if out := bk.checkFunds(s.Account, m.Amount, 0); out.Code != build.Done {
		return out
	}
	bk.holdPayout(s, id, m)
	return build.Outcome{}
}

func (bk *treasuryBooks) holdPayout(s *spender, id escrow.TransferID, m *build.Spend) {
	must(bk.ledger.Hold(id, s.Account, escrow.FromAvailable, m.Amount))
	if len(s.Payouts) == maxListedPayouts {
		ended := slices.IndexFunc(s.Payouts, func(p Payout) bool { return !p.State.Open() })
		s.Payouts = slices.Delete(s.Payouts, ended, ended+1)
	}
	s.Payouts = append(s.Payouts, Payout{Account: s.Account, Number: m.Number, Amount: m.Amount, State: build.PayoutHeld, Before: bk.builds.submitted(), WallMillis: bk.wall})
	bk.open++
}

// setPayoutState changes a payout's state to m.State. If the payout is already in that state, nothing changes.
func (bk *treasuryBooks) setPayoutState(sender ID, m *build.PayoutStep) build.Outcome {
	switch {
	case m.State < build.PayoutSent || m.State > build.PayoutCancelled:
		return build.Refuse(build.CodeMalformed, "a command cannot set a payout to %v", m.State)
	case m.State != build.PayoutCancelled:
		if out := bk.mustBeTreasurer(sender); out.Code != build.Done {
			return out
		}
	case sender != m.Account:
		return build.Refuse(build.CodeNotAllowed, "only the payout's owner may cancel it. The treasurer can return the payout")
	}
	p := bk.spender(m.Account).payout(m.Number)
	if p == nil {
		return build.Refuse(build.CodeRefused, "there is no such payout, or it ended long ago")
	}
	id := p.Movement(bk.cluster)
	if out := bk.mayStep(sender, p, m.State); out.Code != build.Done {
		return out
	}
	switch m.State {
	case p.State:
		return build.Outcome{Subject: id, Detail: doneBefore}
	case build.PayoutSent:
		p.SentBy = sender
	case build.PayoutPaid:
		must(bk.ledger.PayOut(id))
		bk.ledger.Label(escrow.Label{Purpose: "payout", Reference: build.PayoutReference(id)})
		bk.head.PaidOut += p.Amount
		bk.touch(kindBooks, ID{})
	default:
		must(bk.ledger.Void(id))
		bk.ledger.Label(escrow.Label{Purpose: "payout " + m.State.String(), Reference: build.PayoutReference(id)})
	}
	if p.State = m.State; !p.State.Open() {
		must(bk.ledger.Retire(id))
		bk.open--
	}
	bk.touch(kindSpender, m.Account)
	return build.Outcome{Subject: id}
}

func (bk *treasuryBooks) mayStep(sender ID, p *Payout, to build.PayoutState) build.Outcome {
	switch sent := p.State == build.PayoutSent; {
	case sent && to == build.PayoutSent && p.SentBy != sender: // a former treasurer sent it, so the new treasurer's bank could pay it a second time
		return build.Refuse(build.CodeWrongState, "the former treasurer %s has sent this payout: ask that treasurer's bank, then confirm or return the payout", bk.participants.name(p.SentBy))
	case p.State == to:
	case !p.State.Open():
		return build.Refuse(build.CodeWrongState, "the payout is %v already", p.State)
	case sent && to == build.PayoutCancelled:
		return build.Refuse(build.CodeWrongState, "this payout may have reached the bank already, so it cannot be cancelled: only the treasurer can return it")
	case !sent && to == build.PayoutPaid:
		return build.Refuse(build.CodeWrongState, "the payout was not sent: run gavel treasurer send before the bank pays")
	case to == build.PayoutSent:
		if why := bk.reasonToWait(p, bk.builds.oldestBuildOfWorkers()); why != "" {
			return build.Refuse(build.CodeWrongState, "the payout is waiting, because %s", why)
		}
	}
	return build.Outcome{}
}
