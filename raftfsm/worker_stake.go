package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxUnbonds is the maximum number of pending stake withdrawals per account.
const maxUnbonds = 16

// unbonding is stake that is being withdrawn. Its owner gets it back at farm time At.
type unbonding struct {
	Hold    escrow.TransferID
	Account ID
	Amount  escrow.Credits
	At      int64
}

func (u *unbonding) Code(c *wire.Coder) {
	c.Bytes32((*[32]byte)(&u.Hold))
	c.Bytes32(&u.Account)
	c.I64((*int64)(&u.Amount))
	c.I64(&u.At)
}

// unbondings encodes all stake withdrawals as one record.
type unbondings struct{ ps *participants }

// Code encodes or decodes the value in its canonical form.
func (u unbondings) Code(c *wire.Coder) { wire.Records(c, &u.ps.unbonds, MaxAccounts) }

// stake moves available credits to stake. With a negative amount it starts to
// withdraw free stake.
func (ps *participants) stake(request, account ID, amount escrow.Credits) build.Outcome {
	if amount == 0 || !amount.Valid() {
		return build.Refuse(build.CodeMalformed, "the amount of stake to add or withdraw is 0 or too large")
	}
	if amount > 0 {
		id := ps.transferID(request, "stake", account, account)
		if err := ps.ledger.StakeDeposit(id, account, amount); err != nil {
			return build.Refuse(build.CodeFunds, "the stake of %s credits is not available: %v", amount, err)
		}
		must(ps.ledger.Retire(id))
		return build.Outcome{Subject: account}
	}
	if owed := ps.owed(account); owed > 0 {
		return build.Refuse(build.CodeStakeShort, "the worker owes %s credits in fines: the fines must be paid from its stake before any stake is withdrawn", owed)
	}
	own := 0
	for i := range ps.unbonds {
		if ps.unbonds[i].Account == account {
			own++
		}
	}
	if own >= maxUnbonds {
		return build.Refuse(build.CodeBusy, "this account has %d stake withdrawals under way, which is the limit: wait for one to end", own)
	}
	if len(ps.unbonds) >= MaxAccounts {
		return build.Refuse(build.CodeBusy, "too much stake is being withdrawn at once: try again later")
	}
	id := ps.transferID(request, "unbond", account, account)
	if err := ps.ledger.Hold(id, account, escrow.FromStake, -amount); err != nil {
		return build.Refuse(build.CodeStakeShort, "cannot withdraw %s credits of stake: %v", -amount, err)
	}
	ps.unbonds = append(ps.unbonds, unbonding{Hold: id, Account: account, Amount: -amount, At: ps.now + ps.genesis.Params.UnbondMillis})
	ps.unbondingOf[account] -= amount
	ps.touch(kindUnbonding, ID{})
	return build.Outcome{Subject: account}
}

// restake raises an account's stake by amount. It takes back pending withdrawals first, and only the rest comes from
// available credits. If those do not suffice, nothing changes.
//
// Only the account's own command comes here. The stake of a registration or a sponsor's loan must be new credits.
func (ps *participants) restake(request, account ID, amount escrow.Credits) build.Outcome {
	back := min(amount, ps.unbondingOf[account])
	if a, _ := ps.ledger.Account(account); a.Available < amount-back {
		return build.Refuse(build.CodeFunds, "the stake of %s credits is not available: %s are being withdrawn and can be taken back, and the balance is %s", amount, back, a.Available)
	}
	if amount > back {
		if out := ps.stake(request, account, amount-back); out.Code != build.Done {
			return out
		}
	}
	ps.takeBack(account, back)
	return build.Outcome{Subject: account}
}

// takeBack turns amount of an account's pending withdrawals into free stake again, newest first. The rest of a
// withdrawal keeps its time. amount must not exceed the sum of the withdrawals.
func (ps *participants) takeBack(account ID, amount escrow.Credits) {
	if ps.unbondingOf[account] -= amount; ps.unbondingOf[account] == 0 {
		delete(ps.unbondingOf, account)
	}
	for i := len(ps.unbonds) - 1; amount > 0; i-- {
		u := &ps.unbonds[i]
		if u.Account != account {
			continue
		}
		must(ps.ledger.Void(u.Hold))
		must(ps.ledger.Retire(u.Hold))
		if u.Amount > amount {
			u.Hold = ps.nextTransferID("unbond", account, account)
			u.Amount -= amount
			must(ps.ledger.Hold(u.Hold, account, escrow.FromStake, u.Amount))
			break
		}
		amount -= u.Amount
		ps.unbonds = slices.Delete(ps.unbonds, i, i+1)
	}
	ps.touch(kindUnbonding, ID{})
}

// nextUnbonding returns the farm time at which the next stake withdrawal completes.
func (ps *participants) nextUnbonding() (at int64, ok bool) {
	if len(ps.unbonds) == 0 {
		return 0, false
	}
	return ps.unbonds[0].At, true
}

// payUnbonded completes the stake withdrawals that are due.
func (ps *participants) payUnbonded() {
	for len(ps.unbonds) > 0 && ps.unbonds[0].At <= ps.now {
		u := ps.unbonds[0]
		must(ps.ledger.Post(u.Hold, []escrow.Part{{To: u.Account, Amount: u.Amount, Purpose: "unbond"}}))
		must(ps.ledger.Retire(u.Hold))
		ps.repay(u.Account) // repay any sponsor's loan now, before another command in this entry can spend the credits
		ps.unbonds = ps.unbonds[1:]
		if ps.unbondingOf[u.Account] -= u.Amount; ps.unbondingOf[u.Account] == 0 {
			delete(ps.unbondingOf, u.Account)
		}
		ps.touch(kindUnbonding, ID{})
	}
}

// stopUnbonding cancels an account's stake withdrawals. The amounts become free stake again.
func (ps *participants) stopUnbonding(account ID) {
	ps.unbonds = slices.DeleteFunc(ps.unbonds, func(u unbonding) bool {
		if u.Account == account {
			must(ps.ledger.Void(u.Hold))
			must(ps.ledger.Retire(u.Hold))
		}
		return u.Account == account
	})
	delete(ps.unbondingOf, account)
	ps.touch(kindUnbonding, ID{})
}

// unbondingStake returns how much of an account's held stake is being withdrawn.
func (ps *participants) unbondingStake(account ID) escrow.Credits { return ps.unbondingOf[account] }

// WholeStake returns the stake that a worker will have once its builds have ended and its debts are paid.
func (s *State) WholeStake(worker ID) escrow.Credits {
	a, _ := s.ledger.Account(worker)
	return a.Stake + a.Held - s.participants.unbondingStake(worker) - s.books.payingOut(worker) - s.Owed(worker)
}

// StakeFor returns the stake that a build with terms t requires of each worker in a pool. The amount depends on how
// many workers are eligible, and StakeFor excludes no worker for a lack of stake. The result is at least the build's
// maximum price, even if the pool has too few workers.
func (s *State) StakeFor(pool *build.Pool, t *build.Terms) escrow.Credits {
	f, _ := s.readOnlyEnv(pool).Field(t, ID{}, "", func(*build.Worker) escrow.Credits { return escrow.MaxCredits })
	return max(f.Stake, t.Reserve)
}

// stakeLimit is the largest stake that a worker puts at risk for one build.
type stakeLimit struct {
	Worker ID
	Most   escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (l *stakeLimit) Code(c *wire.Coder) {
	c.Bytes32(&l.Worker)
	l.Most.Code(c)
}

// setStakeLimit sets a worker's stake limit. A limit of 0 removes it.
func (ps *participants) setStakeLimit(w *build.Worker, m *build.Limit) build.Outcome {
	if m.Most < 0 || !m.Most.Valid() {
		return build.Refuse(build.CodeMalformed, "the limit is %s credits, want at least 0", m.Most)
	}
	if m.Most == 0 {
		delete(ps.limits, w.ID)
	} else {
		ps.limits[w.ID] = &stakeLimit{w.ID, m.Most}
	}
	ps.touch(kindLimit, w.ID)
	return build.Outcome{Subject: w.ID}
}

// stakeLimitOf returns the largest stake that a worker puts at risk for one build.
func (ps *participants) stakeLimitOf(worker ID) escrow.Credits {
	if l := ps.limits[worker]; l != nil {
		return l.Most
	}
	return escrow.MaxCredits
}

// Rests reports whether a worker has set build.RestingLimit.
func (s *State) Rests(worker ID) bool {
	return s.participants.stakeLimitOf(worker) == build.RestingLimit
}

func (ps *participants) codeLimits(c *wire.Coder) {
	codeByID(c, &ps.limits, MaxAccounts, func(l *stakeLimit) ID { return l.Worker })
}
