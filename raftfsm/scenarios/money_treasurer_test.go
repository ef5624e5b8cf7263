package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

var treasurerKey = key("treasurer", 0)

// banked is a farm with a treasurer. Everybody has deposited 2,000 credits, and the workers have staked half.
func banked(t *testing.T, workers int) *farm {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: workers, replicas: 2, seed: 7})
	f.must(f.appoint(treasurerKey, "treasurer"))
	for i, k := range slices.Concat(f.requesters, f.workers) {
		f.must(f.deposit(fmt.Sprint("first-", i), k, 2_000*credit))
	}
	for _, k := range f.workers {
		f.must(f.command(k, build.TypeStake, &build.Stake{Amount: 1_000 * credit}))
	}
	return f
}

func (f *farm) appoint(k []byte, name string) build.Command {
	return f.command(f.admin, build.TypeTreasurer, &build.SetTreasurer{Key: k, Name: name})
}

func (f *farm) deposit(reference string, to []byte, amount escrow.Credits) build.Command {
	return f.command(treasurerKey, build.TypeDeposit, &build.Deposit{Reference: reference, Account: build.AccountID(to), Amount: amount})
}

// spend is an account's next transfer, or its next payout if to is nil.
func (f *farm) spend(from, to []byte, amount escrow.Credits) build.Command {
	m := &build.Spend{Number: f.state().NextSpend(build.AccountID(from)), Amount: amount}
	if to == nil {
		return f.command(from, build.TypePayout, m)
	}
	m.To = build.AccountID(to)
	return f.command(from, build.TypeTransfer, m)
}

func (f *farm) payoutStep(by, of []byte, number uint64, to build.PayoutState) build.Command {
	return f.command(by, build.TypePayoutStep, &build.PayoutStep{Account: build.AccountID(of), Number: number, State: to})
}

// rawPayload is a payload that is encoded already.
type rawPayload []byte

func (p rawPayload) Code(c *wire.Coder) {
	for i := range p {
		c.U8(&p[i])
	}
}

// anew is the same payload in a new command.
func (f *farm) anew(k []byte, m build.Command) build.Command {
	return f.command(k, m.Type, rawPayload(m.Payload))
}

func (f *farm) wantBalance(k []byte, want escrow.Credits) {
	f.t.Helper()
	if got := f.balance(build.AccountID(k)); got != want {
		f.t.Errorf("%s has %v, want %v", f.state().Name(build.AccountID(k)), got, want)
	}
}

func TestOneKindOfCredit(t *testing.T) {
	minted := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 1, drop: credit})
	minted.refusedFor("has minted", minted.appoint(treasurerKey, "treasurer"))
	minted.refusedFor("no treasurer", minted.spend(minted.requesters[0], nil, credit))
	minted.must(minted.spend(minted.requesters[0], minted.requesters[1], credit))
	minted.wantBalance(minted.requesters[1], 2*credit)

	burning := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 1, rules: func(_ *build.Pool, p *build.Params) { p.Treasury = build.TreasuryBurn }})
	burning.refusedFor("burns", burning.appoint(treasurerKey, "treasurer"))

	f := banked(t, 0)
	for _, kind := range []build.Type{build.TypeMint, build.TypeBurn} {
		f.refusedFor("gavel account deposit", f.command(f.admin, kind, &build.Money{Account: build.AccountID(f.requesters[0]), Amount: 1}))
	}
	f.refusedFor("only the admin", f.command(treasurerKey, build.TypeTreasurer, &build.SetTreasurer{Key: f.requesters[0]}))
	f.refusedFor("only the treasurer", f.anew(f.admin, f.deposit("r", f.admin, 1)))
	f.must(f.command(treasurerKey, build.TypeDeposit, &build.Deposit{Reference: "gifts", Account: f.state().Treasury(), Amount: credit}))
	f.must(f.command(f.admin, build.TypeGrant, &build.Money{Account: build.AccountID(f.requesters[0]), Amount: credit}))
	f.wantBalance(f.requesters[0], 2_001*credit)
}

func TestGenesisNamesATreasurer(t *testing.T) {
	g := *newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 1, drop: credit}).genesis
	g.Founders = append(g.Founders, Founder{Key: treasurerKey, Name: "treasurer", Role: escrow.Treasury})
	if err := g.Validate(); err == nil || !strings.Contains(err.Error(), "must not have an initial grant") {
		t.Errorf("a genesis with treasurer and drop: %v", err)
	}
	g.Drop = 0
	p, err := NewProbe(&g, MaxSettled)
	check(t, err)
	s := p.State()
	if a, _ := s.Account(s.Treasurer()); a == nil || a.Name != "treasurer" || a.Role != escrow.Requester {
		t.Errorf("the treasurer is %+v", a)
	}
}

// Releases answer an unknown command as one of a worker.
func TestOldRulesKnowNoMoney(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 1, replicas: 1, drop: credit, under: build.RulesGuarded})
	f.refused(build.CodeNotAllowed, f.appoint(treasurerKey, "treasurer"))
	f.refused(build.CodeNotAllowed, f.spend(f.requesters[0], f.requesters[1], 1))
	f.refused(build.CodeMalformed, f.spend(f.workers[0], f.requesters[1], 1))
}

func TestNothingMovesTwice(t *testing.T) {
	f := banked(t, 0)
	alice, bob := f.requesters[0], f.requesters[1]
	deposit, transfer := f.deposit("r", alice, 5*credit), f.spend(alice, bob, credit)
	f.send(deposit, transfer, deposit, transfer)
	f.tick(3 * maxValidAheadMillis)
	f.snapshotRestore(1)
	f.must(f.anew(treasurerKey, deposit))
	f.must(f.anew(alice, transfer))
	f.refused(build.CodeExists, f.deposit("r", alice, 6*credit))
	f.refused(build.CodeExists, f.deposit("r", bob, 5*credit))
	f.refused(build.CodeExists, f.command(alice, build.TypePayout, &build.Spend{Number: 1, Amount: credit}))
	f.refused(build.CodeWrongState, f.command(alice, build.TypePayout, &build.Spend{Number: 3, Amount: credit}))
	for range maxRecent {
		f.must(f.spend(alice, bob, credit))
	}
	f.refusedFor("an old transfer", f.anew(alice, transfer))
	f.wantBalance(alice, (2_000+5-1-maxRecent)*credit)
	for _, reference := range []string{"", " r", "r\n", "é"} {
		f.refused(build.CodeMalformed, f.deposit(reference, alice, 1))
	}
	f.refused(build.CodeMalformed, f.spend(alice, bob, -1))
	f.refused(build.CodeFunds, f.deposit("too much", alice, escrow.MaxCredits))
	f.same()
}

func TestTransfersStopAtJobsLoansAndDebts(t *testing.T) {
	f := banked(t, 1)
	alice, worker, newcomer := f.requesters[1], f.workers[0], key("new worker", 0)
	job := f.jobOf(f.must(f.addCIRule()), 0)
	f.must(f.startJob(job, 2))
	f.refusedFor("only submit and cancel", f.spend(job.Key, alice, credit))
	f.refusedFor("only submit and cancel", f.spend(job.Key, nil, credit))
	f.refusedFor("its rule's budget", f.spend(alice, job.Key, credit))
	f.refusedFor("its rule's budget", f.deposit("r", job.Key, credit))

	f.must(f.workerJoins(0, f.workerInvitation(0, func(v *build.JoinInvitation) { v.Stake = 10 * credit }), nil))
	for _, to := range [][]byte{alice, nil} { // in the entry that brings the credits
		if out := f.send(f.spend(alice, newcomer, credit), f.spend(newcomer, to, credit)); out[0].Code != build.Done || !strings.Contains(out[1].Detail, "for its stake") {
			t.Errorf("a worker with a loan: %+v", out)
		}
	}

	f.must(f.command(worker, build.TypeStake, &build.Stake{Amount: -1_000 * credit}))
	f.tick(f.genesis.Params.UnbondMillis)
	for _, r := range f.replicas {
		r.Owe(build.AccountID(worker), 5*credit)
	}
	f.refusedFor("in fines", f.spend(worker, alice, 1_996*credit))
	f.must(f.spend(worker, nil, 1_990*credit))
	f.refusedFor("in fines", f.payoutStep(treasurerKey, worker, 1, build.PayoutSent))
	f.must(f.command(worker, build.TypeStake, &build.Stake{Amount: 5 * credit}))
	f.must(f.payoutStep(treasurerKey, worker, 1, build.PayoutSent))
	f.same()
}

// A payout waits for the builds from before it, and for no later one.
func TestBusyWorkerIsPaid(t *testing.T) {
	f := banked(t, 8)
	worker := f.workers[0]
	send := func() build.Command { return f.payoutStep(treasurerKey, worker, 1, build.PayoutSent) }
	first := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(first, prices(8)...)
	f.must(f.spend(worker, nil, 100*credit))
	f.must(f.spend(f.requesters[0], nil, credit))
	f.must(f.payoutStep(treasurerKey, f.requesters[0], 1, build.PayoutSent))
	f.refusedFor("have not settled", send())
	f.refusedFor("was not sent", f.payoutStep(treasurerKey, worker, 1, build.PayoutPaid))
	f.finished(first, func(int, *build.Attempt) (string, build.Status) { return "right", build.StatusExited })
	second := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(second, prices(8)...)
	if f.build(second).Builder().Worker != build.AccountID(worker) {
		t.Fatal("the worker must build the second too")
	}
	f.must(send())
	before := f.balance(build.AccountID(worker))
	f.snapshotRestore(1)
	for range 2 {
		f.must(f.payoutStep(treasurerKey, worker, 1, build.PayoutPaid))
	}
	f.wantBalance(worker, before-100*credit)
	f.same()
}

func TestPayoutEndsOnce(t *testing.T) {
	f := banked(t, 0)
	alice, bob, next := f.requesters[0], f.requesters[1], key("treasurer", 1)
	for range maxOpenPayoutsEach {
		f.must(f.spend(alice, nil, 100*credit))
	}
	f.refused(build.CodeBusy, f.spend(alice, nil, credit))
	f.refusedFor("only the payout's owner", f.payoutStep(bob, alice, 1, build.PayoutCancelled))
	f.refusedFor("only the treasurer", f.payoutStep(alice, alice, 1, build.PayoutSent))
	f.must(f.payoutStep(alice, alice, 1, build.PayoutCancelled))
	f.refusedFor("cancelled already", f.payoutStep(treasurerKey, alice, 1, build.PayoutSent))

	f.must(f.payoutStep(treasurerKey, alice, 2, build.PayoutSent))
	f.refusedFor("may have reached the bank", f.payoutStep(alice, alice, 2, build.PayoutCancelled))
	f.must(f.payoutStep(treasurerKey, alice, 2, build.PayoutReturned))
	f.refusedFor("returned already", f.payoutStep(treasurerKey, alice, 2, build.PayoutPaid))

	f.must(f.payoutStep(treasurerKey, alice, 3, build.PayoutSent))
	for n := uint64(5); n < 5+2*maxListedPayouts; n++ { // these push no open payout out of the list
		f.must(f.spend(alice, nil, credit))
		f.must(f.payoutStep(alice, alice, n, build.PayoutCancelled))
	}
	f.must(f.appoint(next, "next"))
	f.refusedFor("only the treasurer", f.payoutStep(treasurerKey, alice, 3, build.PayoutPaid))
	f.refusedFor("former treasurer", f.payoutStep(next, alice, 3, build.PayoutSent))
	f.must(f.payoutStep(next, alice, 3, build.PayoutPaid))
	f.refusedFor("paid already", f.payoutStep(next, alice, 3, build.PayoutReturned))

	f.must(f.command(f.admin, build.TypeRevoke, f.revocation(alice)))
	f.refusedFor("revoked", f.payoutStep(next, alice, 4, build.PayoutSent))
	f.snapshotRestore(1)
	f.same()
	if a := f.account(alice); a.Available != 1_800*credit || a.Held != 100*credit || f.replicas[1].Internals().OpenPayouts != 1 {
		t.Errorf("alice has %+v, and %d payouts are open", a, f.replicas[1].Internals().OpenPayouts)
	}
}

// No payload breaks the books, whoever signs it.
func FuzzMoneyCommands(z *testing.F) {
	alice := build.AccountID(key("requester", 0))
	z.Add(uint8(0), wire.Encode(&build.SetTreasurer{Key: key("requester", 1)}))
	z.Add(uint8(1), wire.Encode(&build.Deposit{Reference: "r", Account: alice, Amount: credit}))
	z.Add(uint8(2), wire.Encode(&build.Spend{Number: 1, To: alice, Amount: credit}))
	z.Add(uint8(3), wire.Encode(&build.Spend{Number: 2, Amount: credit}))
	z.Add(uint8(4), wire.Encode(&build.PayoutStep{Account: alice, Number: 1, State: build.PayoutReturned}))
	z.Fuzz(func(t *testing.T, kind uint8, payload []byte) {
		f := banked(t, 0)
		f.must(f.spend(f.requesters[0], nil, credit))
		for _, k := range [][]byte{treasurerKey, f.requesters[0], f.requesters[1], f.admin} {
			f.send(f.command(k, build.TypeTreasurer+build.Type(kind%5), rawPayload(payload)))
		}
		f.snapshotRestore(1)
		f.same()
	})
}

// The ledger holds a payout as it holds locked stake, but no fine can reach it.
func TestPayoutIsNoStake(t *testing.T) {
	f := banked(t, 8)
	worker := f.workers[0]
	f.must(f.command(worker, build.TypeStake, &build.Stake{Amount: -1_000 * credit}))
	f.tick(f.genesis.Params.UnbondMillis)
	f.must(f.spend(worker, nil, 1_000*credit))
	f.must(f.spend(worker, nil, 1_000*credit))
	f.must(f.payoutStep(treasurerKey, worker, 1, build.PayoutSent))
	f.must(f.spend(f.workers[1], nil, 1_000*credit))
	f.must(f.payoutStep(f.workers[1], f.workers[1], 1, build.PayoutCancelled))
	id := f.submit(0, f.terms(build.LaneSpot))
	f.duties()
	eligible := f.build(id).Eligible
	if len(eligible) != 7 || slices.ContainsFunc(eligible, func(c build.Candidate) bool { return c.Worker == build.AccountID(worker) }) {
		t.Errorf("%d workers are eligible, want the 7 that have a stake", len(eligible))
	}
}
