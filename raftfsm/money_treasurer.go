package raftfsm

import (
	"fmt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxDeposits limits the total number of deposits in a farm's lifetime. A limit is needed because each
// deposit's bank reference is remembered forever. It allows 100 deposits a day for 28 years, which take
// 110 MB in a snapshot.
const maxDeposits = 1 << 20

// treasuryBooks holds the accounting records that RuleTreasurer adds: the treasurer, the deposits, and
// each account's transfers and payouts. In a farm with a treasurer, deposits mint credits in the ledger
// and payouts burn them.
type treasuryBooks struct {
	*basis
	participants *participants
	keyrings     *keyrings
	jobs         *jobs
	builds       *builds

	head     booksHead
	deposits map[ID]*deposit
	spenders map[ID]*spender
	overpaid overpayments

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	open int // number of payouts that have not ended
}

// booksHead holds a farm's treasurer, and the totals of deposits and payouts.
type booksHead struct {
	Treasurer          ID // the treasurer's account, or zero if there is none
	Deposited, PaidOut escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (h *booksHead) Code(c *wire.Coder) {
	c.Bytes32(&h.Treasurer)
	h.Deposited.Code(c)
	h.PaidOut.Code(c)
}

// deposit is a bank payment that was credited to an account. Its ID is derived from the bank's reference.
type deposit struct {
	ID, Account ID
	Amount      escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (d *deposit) Code(c *wire.Coder) {
	c.Bytes32(&d.ID)
	c.Bytes32(&d.Account)
	d.Amount.Code(c)
}

// Treasurer returns the treasurer's account, or zero if the farm has none.
func (s *State) Treasurer() ID { return s.books.treasurer() }

// Deposited returns the account and the amount of the deposit with the given reference. The amount is 0 if
// there is none.
func (s *State) Deposited(reference string) (account ID, amount escrow.Credits) {
	return s.books.deposited(reference)
}

func (bk *treasuryBooks) treasurer() ID { return bk.head.Treasurer }

func (bk *treasuryBooks) deposited(reference string) (account ID, amount escrow.Credits) {
	if d := bk.deposits[(&build.Deposit{Reference: reference}).ID()]; d != nil {
		return d.Account, d.Amount
	}
	return ID{}, 0
}

// applyMoney applies the commands of RuleTreasurer. It also refuses the commands that are forbidden in
// a farm with a treasurer. `known` is false for all other commands.
func (s *State) applyMoney(m *build.Command) (out build.Outcome, known bool) {
	if !s.Rules().Has(build.RuleTreasurer) {
		return out, false
	}
	if out := s.refuseUntilReconciled(m.Type); out.Code != build.Done {
		return out, true
	}
	bk := &s.books
	switch m.Type {
	case build.TypeReconcile:
		return decoded(m, func(p *build.Reconcile) build.Outcome { return s.reconcile(m.Sender, p, nil) }), true
	case build.TypeReconcileAll:
		if s.Rules().Has(build.RuleOverpaid) {
			return decoded(m, func(p *build.ReconcileAll) build.Outcome { return s.reconcile(m.Sender, &p.Reconcile, p.Strangers) }), true
		}
	case build.TypeTreasurer:
		return decoded(m, func(p *build.SetTreasurer) build.Outcome { return bk.appointTreasurer(m.Sender, p) }), true
	case build.TypeDeposit:
		return decoded(m, func(p *build.Deposit) build.Outcome { return bk.deposit(m.Sender, p) }), true
	case build.TypeTransfer, build.TypePayout:
		return decoded(m, func(p *build.Spend) build.Outcome { return bk.spend(m.Sender, m.Type, p) }), true
	case build.TypePayoutStep:
		return decoded(m, func(p *build.PayoutStep) build.Outcome { return bk.setPayoutState(m.Sender, p) }), true
	case build.TypeMint, build.TypeBurn:
		return build.Refuse(build.CodeRefused, "this farm has a treasurer, so nobody mints or burns. Use gavel account deposit to add credits, gavel account transfer to move them, and gavel account payout to withdraw them"), bk.treasurer() != ID{}
	}
	return out, false
}

// initFromGenesis takes the treasurer from the genesis.
func (bk *treasuryBooks) initFromGenesis() { bk.head.Treasurer = bk.genesis.treasurer() }

// appointTreasurer makes the owner of a key the treasurer.
func (bk *treasuryBooks) appointTreasurer(sender ID, m *build.SetTreasurer) build.Outcome {
	id, current, known := bk.keyrings.lookUpKey(build.AccountID(m.Key))
	_, job := bk.jobs.job(id)
	switch {
	case sender != bk.adminID():
		return build.Refuse(build.CodeNotAllowed, "only the admin named in genesis may do this")
	case bk.head.Treasurer == ID{} && bk.ledger.Minted() > 0:
		return build.Refuse(build.CodeWrongState, "this farm has minted %s credits that no bank deposit backs, so a treasurer cannot be appointed: create another farm with --treasurer", bk.ledger.Minted())
	case bk.genesis.Params.Treasury == build.TreasuryBurn:
		return build.Refuse(build.CodeWrongState, "this farm burns the treasury's income, so a treasurer cannot be appointed: create another farm with --treasurer")
	case known && (!current || job || id == bk.clusterKeyID()):
		return build.Refuse(build.CodeRefused, "this key was revoked or replaced, or belongs to a CI job or the cluster: create another key (gavel keys new)")
	case !known:
		id = build.AccountID(m.Key)
		if out := bk.participants.open(id, m.Key, m.Name, bk.participants.operatorOf(id), escrow.Requester); out.Code != build.Done {
			return out
		}
	}
	bk.head.Treasurer = id
	bk.touch(kindBooks, ID{})
	return build.Outcome{Subject: id}
}

// mustBeTreasurer refuses every sender except the treasurer.
func (bk *treasuryBooks) mustBeTreasurer(sender ID) build.Outcome {
	switch bk.head.Treasurer {
	case sender:
		return build.Outcome{}
	case ID{}:
		return build.Refuse(build.CodeWrongState, "this farm has no treasurer, so it has no deposits or payouts. The admin can create credits with gavel account mint, or name a treasurer with gavel treasurer set")
	}
	return build.Refuse(build.CodeNotAllowed, "only the treasurer (account %s) may do this: give its key with --key", bk.participants.name(bk.head.Treasurer))
}

// mayReceive refuses a deposit or transfer to an account that is unknown or cannot keep credits.
func (bk *treasuryBooks) mayReceive(account ID) build.Outcome {
	_, known := bk.participants.account(account)
	_, job := bk.jobs.job(account)
	switch rule := bk.genesis.Params.Treasury; {
	case account == bk.treasury && rule != build.TreasuryKeep:
		return build.Refuse(build.CodeRefused, "the treasury cannot hold credits, because its rule is %v: choose another account", rule)
	case account != bk.treasury && !known:
		return build.Refuse(build.CodeUnknownAccount, "there is no such account")
	case job:
		return build.Refuse(build.CodeRefused, "a CI job's account cannot receive credits other than its rule's budget: choose the account that pays for the rule")
	}
	return build.Outcome{}
}

// deposit credits an account with a payment that the bank has received. If the same payment is reported
// again, nothing changes and Outcome.Detail is doneBefore.
func (bk *treasuryBooks) deposit(sender ID, m *build.Deposit) build.Outcome {
	if out := bk.mustBeTreasurer(sender); out.Code != build.Done {
		return out
	}
	if err := build.CheckReference(m.Reference); err != nil {
		return build.Refuse(build.CodeMalformed, "%v", err)
	}
	d := &deposit{m.ID(), m.Account, m.Amount}
	switch old := bk.deposits[d.ID]; {
	case m.Amount <= 0:
		return build.Refuse(build.CodeMalformed, "the amount is %s credits, want more than 0", m.Amount)
	case old != nil && *old == *d:
		return build.Outcome{Subject: d.ID, Detail: doneBefore}
	case old != nil:
		return build.Refuse(build.CodeExists, "the reference %q was already booked as %s credits for %s: each payment needs its own reference", m.Reference, old.Amount, bk.participants.name(old.Account))
	case len(bk.deposits) >= maxDeposits:
		return build.Refuse(build.CodeRefused, "the farm has booked %d deposits, which is the limit", maxDeposits)
	}
	if out := bk.mayReceive(m.Account); out.Code != build.Done {
		return out
	}
	id := m.Movement(bk.cluster)
	if err := bk.ledger.PayIn(id, m.Account, m.Amount); err != nil {
		return build.Refuse(build.CodeFunds, "%v", err)
	}
	bk.ledger.Label(escrow.Label{Purpose: "deposit", Reference: m.Reference})
	must(bk.ledger.Retire(id))
	bk.participants.repay(m.Account) // repay any sponsor's loan now, before another command in this entry can stake the credits
	bk.takeOverpaid(m.Account)
	bk.deposits[d.ID] = d
	bk.head.Deposited += m.Amount
	bk.touch(kindDeposit, d.ID)
	bk.touch(kindBooks, ID{})
	return build.Outcome{Subject: d.ID}
}

// doneBefore is the Outcome.Detail for a deposit, transfer or payout that is sent again.
const doneBefore = "done before"

// checkBalanced returns an error unless the sum of all balances equals deposits minus payouts. The ledger
// itself ensures that the sum equals minted minus burned credits.
func (bk *treasuryBooks) checkBalanced() error {
	if h, l := &bk.head, bk.ledger; h.Treasurer != (ID{}) && (l.Minted() != h.Deposited || l.Burned() != h.PaidOut) {
		return fmt.Errorf("the ledger shows %v credits in and %v out, but deposits total %v and payouts total %v", l.Minted(), l.Burned(), h.Deposited, h.PaidOut)
	}
	return nil
}

func (bk *treasuryBooks) record(k recordKey) wire.Record {
	switch {
	case k.kind == kindDeposit:
		return recordIn(bk.deposits, k.id)
	case k.kind == kindSpender:
		return recordIn(bk.spenders, k.id)
	case k.kind == kindOverpaid && len(bk.overpaid) > 0:
		return &bk.overpaid
	case k.kind == kindOverpaid, bk.head.Treasurer == ID{}:
		return nil
	}
	return &bk.head
}

func (bk *treasuryBooks) codeAll(c *wire.Coder) {
	bk.head.Code(c)
	codeByID(c, &bk.deposits, maxDeposits, func(d *deposit) ID { return d.ID })
	codeByID(c, &bk.spenders, MaxAccounts, func(s *spender) ID { return s.Account })
	if c.Decoding() && c.Err() == nil {
		if err := bk.checkBalanced(); err != nil {
			c.Refuse("%v", err)
		}
	}
}

func (bk *treasuryBooks) rebuild() {
	bk.touch(kindBooks, ID{})
	bk.touch(kindOverpaid, ID{})
	for id := range bk.deposits { // touch only adds to a set, so the order does not matter
		bk.touch(kindDeposit, id)
	}
	bk.open = 0
	for id, s := range bk.spenders { // the loop only updates a set and a sum, so the order does not matter
		bk.touch(kindSpender, id)
		bk.open += s.open()
	}
}
