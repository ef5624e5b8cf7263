package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A recovery can lose earnings, or a whole account, that the bank has already paid
// out. The bank is then short of that amount. The one account owes it, and all others go on (build.RuleOverpaid).

// maxOverpaid limits the number of Overpayment records in a farm's lifetime. A record is kept after it is repaid, so
// that its bank reference is never used again.
const maxOverpaid = 8 * build.MaxLostPayouts

// Overpayment is a debt that an account owes the farm after a recovery. A recovery restores an earlier farm state,
// which may lack a payout that the bank has already made. That payout is then charged to the account again. If the
// account has too few credits, the payout becomes an Overpayment.
type Overpayment struct {
	// Account is the account that owes the amount. If the recovery has lost that account, Account is zero until the first
	// repayment. The bank knows accounts only by name, so the name then stays reserved until the owner opens the account
	// again with the same key.
	Account ID
	build.StrangerPayout
	Owed escrow.Credits // the part that is not repaid
}

// Code encodes or decodes the value in its canonical form.
func (o *Overpayment) Code(c *wire.Coder) {
	c.Bytes32(&o.Account)
	o.StrangerPayout.Code(c)
	o.Owed.Code(c)
}

// overpayments lists all of a farm's Overpayment values, oldest first. The list is one record of the state.
type overpayments []Overpayment

// Code encodes or decodes the value in its canonical form.
func (list *overpayments) Code(c *wire.Coder) { wire.Records(c, (*[]Overpayment)(list), maxOverpaid) }

func (list overpayments) find(reference string) *Overpayment {
	if i := slices.IndexFunc(list, func(o Overpayment) bool { return o.Reference == reference }); i >= 0 {
		return &list[i]
	}
	return nil
}

// Overpayments returns the overpayments that are not fully repaid, oldest first.
func (s *State) Overpayments() []Overpayment { return s.books.unpaid() }

func (bk *treasuryBooks) unpaid() []Overpayment {
	return slices.DeleteFunc(slices.Clone(bk.overpaid), func(o Overpayment) bool { return o.Owed == 0 })
}

func (bk *treasuryBooks) codeOverpaid(c *wire.Coder) { bk.overpaid.Code(c) }

// OwedBy reports whether an account still owes a part of the overpayment.
func (o *Overpayment) OwedBy(account ID, name string) bool {
	return o.Owed > 0 && (o.Account == account || o.Account == ID{} && o.Name == name)
}

// reference returns the bank's reference of an account's payout.
func (bk *treasuryBooks) reference(account ID, number uint64) string {
	return build.PayoutReference((&build.Spend{Number: number}).Movement(bk.cluster, account))
}

// nextNumber returns the sequence number of an account's next transfer or payout. It skips the numbers whose bank
// references were already paid. Such numbers exist if an account that was lost in a recovery is opened again with its
// old key.
func (bk *treasuryBooks) nextNumber(s *spender) uint64 {
	n := s.next()
	for len(bk.overpaid) > 0 && bk.overpaid.find(bk.reference(s.Account, n)) != nil {
		n++
	}
	return n
}

// searchedNumbers is how many payout numbers reservedForDebtor tries, to find out whether a key belongs to the lost
// account that received an overpayment.
const searchedNumbers = 1 << 12

// reservedForDebtor reports whether the given account is barred from taking a name, because a debt is attached to that
// name.
//
// Such a debt arises when a recovery of the farm loses an account to which the bank has already paid money. The bank
// knows accounts only by name, so a newcomer with that name would inherit the debt. The result is false for the lost
// account itself.
func (bk *treasuryBooks) reservedForDebtor(name string, account ID) bool {
	i := slices.IndexFunc(bk.overpaid, func(o Overpayment) bool { return o.Account == ID{} && o.OwedBy(account, name) })
	for n := uint64(1); i >= 0 && n <= searchedNumbers; n++ {
		if bk.reference(account, n) == bk.overpaid[i].Reference {
			return false
		}
	}
	return i >= 0
}

// checkLostAccountPayouts validates payouts that the bank made to accounts which the farm has lost in a recovery. Each
// such payout becomes a debt, and the farm stores at most maxOverpaid debts. The argument `others` is the number of
// further debts that the same command may create, which count towards that limit too.
func (bk *treasuryBooks) checkLostAccountPayouts(strangers []build.StrangerPayout, others int) build.Outcome {
	if len(bk.overpaid)+len(strangers)+others > maxOverpaid {
		return build.Refuse(build.CodeRefused, "the farm remembers at most %d payouts that their accounts could not cover, and has %d: list fewer at once, with --more", maxOverpaid, len(bk.overpaid))
	}
	listed := map[string]bool{}
	for _, p := range strangers {
		switch had := bk.overpaid.find(p.Reference); {
		case p.Amount <= 0 || p.Amount > maxOverpaidAmount || !ValidName(p.Name) || build.CheckReference(p.Reference) != nil || listed[p.Reference]:
			return build.Refuse(build.CodeMalformed, "each payout needs an account's name, a reference of its own and an amount above 0")
		case had != nil && had.StrangerPayout != p:
			return build.Refuse(build.CodeExists, "the payout %s was already booked as %s credits for %s", p.Reference, had.Amount, had.Name)
		}
		listed[p.Reference] = true
	}
	return build.Outcome{}
}

// maxOverpaidAmount limits the amount of one overpayment, so that the sum of all overpayments cannot overflow.
const maxOverpaidAmount = escrow.MaxCredits / maxOverpaid

// recordOverpayment records an overpayment as an account's debt, and repays as much as possible from the account's available credits.
// It does nothing if the overpayment is already recorded.
func (bk *treasuryBooks) recordOverpayment(account ID, p build.StrangerPayout) {
	if bk.overpaid.find(p.Reference) != nil {
		return
	}
	if a := bk.participants.named(p.Name); account == (ID{}) && a != nil {
		account = a.ID
	}
	bk.overpaid = append(bk.overpaid, Overpayment{Account: account, StrangerPayout: p, Owed: p.Amount})
	bk.touch(kindOverpaid, ID{})
	bk.takeOverpaid(account)
}

// overpaidTo returns the total that an account still owes for overpayments.
func (bk *treasuryBooks) overpaidTo(account ID) (sum escrow.Credits) {
	for i := range bk.overpaid {
		if o := &bk.overpaid[i]; o.OwedBy(account, bk.participants.name(account)) {
			sum += o.Owed
		}
	}
	return sum
}

// recoverOverpaid repays overpayments from the accounts whose balances changed in the current entry. It runs at the end
// of each entry.
func (bk *treasuryBooks) recoverOverpaid() {
	if !slices.ContainsFunc(bk.overpaid, func(o Overpayment) bool { return o.Owed > 0 }) {
		return
	}
	changed, _ := bk.ledger.Touched()
	for _, id := range changed {
		bk.takeOverpaid(id)
	}
}

// takeOverpaid repays an account's overpayments from its available credits, as far as these suffice. The ledger records
// the credits as paid out, because the bank has already paid that money.
func (bk *treasuryBooks) takeOverpaid(account ID) {
	owner, known := bk.participants.account(account)
	for i := 0; known && i < len(bk.overpaid); i++ {
		o := &bk.overpaid[i]
		if !o.OwedBy(account, owner.Name) {
			continue
		}
		a, _ := bk.ledger.Account(account)
		part := min(o.Owed, a.Available)
		if part == 0 {
			return
		}
		id := bk.nextTransferID("overpaid", account, account)
		must(bk.ledger.Hold(id, account, escrow.FromAvailable, part))
		must(bk.ledger.PayOut(id))
		bk.ledger.Label(escrow.Label{Purpose: "payout", Reference: o.Reference})
		must(bk.ledger.Retire(id))
		o.Account, o.Owed = account, o.Owed-part
		bk.head.PaidOut += part
		bk.touch(kindOverpaid, ID{})
		bk.touch(kindBooks, ID{})
	}
}
