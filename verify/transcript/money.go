package transcript

import (
	"fmt"
	"math/big"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// movement is a transfer that the rules require.
type movement struct {
	purpose  string
	from, to [32]byte
	amount   escrow.Credits
	round    build.Round
}

// checkTransfers recomputes every transfer, PROTOCOL section 9.
func (j *judge) checkTransfers() {
	b := j.b
	priority := int64(b.Terms.Priority)
	j.between("Build.PriorityCharge", int64(b.PriorityCharge), 0, max(0, priority))
	if b.PriorityCharge > 0 {
		j.notChecked("the charge of %v for the build's place in the queue: the amount depends on the other builds that waited behind this one", b.PriorityCharge)
	}
	price := j.payment()
	w := j.attempts.winner
	if w != nil && w.LackedBytes {
		price = min(0, price)
	}
	losses := j.withLacking(j.losses())
	j.limitFines(losses)
	if j.timedSpot() && price < 0 {
		if fine, fined := losses[w.index]; fined { // the price that a fined builder owes becomes a part of its fine
			losses[w.index] = min(b.Stake, fine-price)
			price = 0
		}
	}
	expect(j, "Build.Payment", price, b.Payment)
	first := j.intoEscrow()
	last := j.settlement(price, losses)
	last = j.reimbursed(last)
	early, settlement := j.splitTransfers(len(first), len(last))
	j.compare("Build.Transfers", 0, first, b.Transfers[:min(len(first), len(b.Transfers))])
	j.compare("Build.Transfers", len(b.Transfers)-len(settlement), last, settlement)
	j.checkFines(len(first), early)
	j.checkEscrowBalance()
	if len(b.Transfers) > 0 {
		j.proven("all %d transfers have the right purpose, accounts and amounts, and all money that went into escrow has left it", len(b.Transfers))
	}
}

// intoEscrow returns the transfer into escrow at submission: the budget plus the offer for priority.
func (j *judge) intoEscrow() []movement {
	t := &j.b.Terms
	if t.Budget+t.Priority == 0 {
		return nil
	}
	return []movement{{"escrow", j.b.Requester, j.escrow, t.Budget + t.Priority, 0}}
}

// splitTransfers cuts Build.Transfers into three parts, and returns the last two: the early transfers (fines), and the settlement. first is the number of
// deposits into escrow at the start of the list, and last is the number of settlement transfers at its end.
func (j *judge) splitTransfers(first, last int) (early, settlement []build.Transfer) {
	all := j.b.Transfers
	first = min(first, len(all))
	at := max(first, len(all)-last)
	return all[first:at], all[at:]
}

func (j *judge) compare(field string, at int, want []movement, got []build.Transfer) {
	if len(want) > len(got) {
		for _, m := range want[len(got):] {
			j.deviate(field, describe(m), "no such transfer")
		}
		want = want[:len(got)]
	}
	for i, m := range want {
		j.checkTransfer(fmt.Sprintf("%s[%d]", field, at+i), m, &got[i])
	}
}

// checkTransfer compares one recorded transfer with the required one, including its id: H("transfer" ‖ cluster ‖ build ‖ round ‖
// purpose ‖ from ‖ to).
func (j *judge) checkTransfer(field string, m movement, t *build.Transfer) {
	expect(j, field+".Purpose", m.purpose, t.Purpose)
	expect(j, field+".From", m.from, t.From)
	expect(j, field+".To", m.to, t.To)
	expect(j, field+".Amount", m.amount, t.Amount)
	expect(j, field+".ID", j.transferID(m), t.ID)
}

func (j *judge) transferID(m movement) [32]byte {
	return wire.NewHasher("transfer").Fixed(j.t.Cluster).Fixed(j.b.ID).U64(uint64(m.round)).Text(m.purpose).Fixed(m.from).Fixed(m.to).Sum()
}

func describe(m movement) string {
	return fmt.Sprintf("%s of %v from %s to %s", m.purpose, m.amount, show(m.from)[:16], show(m.to)[:16])
}

// fee returns a worker's fee for one run. If the requester asked for an extra run in a varied environment (--vary),
// validators build twice and earn double. That includes the extra validators of a dispute.
func (j *judge) fee(a indexedAttempt) escrow.Credits {
	fee := j.runFee(a)
	if j.b.Terms.Vary != 0 && a.Round != build.RoundRecheck && a.Seat != 0 {
		fee *= 2
	}
	if j.kindSeat(a) {
		return min(fee, j.ending.kindFee)
	}
	return fee
}

// fees returns the fees that a build owes, and the runs that earn one. The fees are listed in the order in which lost
// stake pays them: the auctioneer, the validators, the repeated runs, and the extra validators of a dispute. Before
// version 6 of the farm's rules, the uploader's fee follows.
func (j *judge) fees(losses map[int]escrow.Credits) (dues []movement, earners []indexedAttempt) {
	b := j.b
	if j.house || j.ending.unpaid {
		return nil, nil
	}
	earner := b.Earner
	if earner == ([32]byte{}) && (b.Verdict == build.Cancelled && len(b.Bids) > 0 || j.has(build.RuleEmptyAuctionCosts) && b.Verdict == build.NoBids) {
		earner = b.Auctioneer
	}
	if earner != ([32]byte{}) {
		dues = append(dues, movement{"auctioneer", j.escrow, earner, j.t.Params.AuctioneerFee, 0})
	}
	loses := map[[32]byte]bool{}
	for i := range losses {
		loses[b.Attempts[i].Worker] = true
	}
	if w := j.attempts.winner; w != nil && w.LackedBytes {
		loses[w.Worker] = true
	}
	ends := j.ending.judged && !j.ending.atLimit // the verdict says that the command can end within its limits: a run that hit one earns no fee
	for _, kind := range []struct {
		purpose  string
		attempts []indexedAttempt
	}{{"validator", j.attempts.seats}, {"recheck", j.attempts.rechecks}, {"panel", j.attempts.panel}, {"panel", j.attempts.kin}} {
		var forfeited escrow.Credits
		if kind.purpose == "validator" {
			forfeited = j.sparedFees()
		}
		for _, a := range kind.attempts {
			if j.unpaidRecheck(a) {
				continue
			}
			if (a.opened() && !(ends && a.limited()) || a.State == build.AttemptCommitted) && !loses[a.Worker] && !j.leftUpload(a) {
				dues, earners = append(dues, movement{kind.purpose, j.escrow, a.Worker, j.fee(a), a.Round}), append(earners, a)
				if a.Round == build.RoundFirst && int64(a.Seat) > int64(b.Terms.Validators) {
					j.ending.instead = a.Worker
				}
			} else if a.Round == build.RoundFirst {
				forfeited += j.forfeited(a)
			}
		}
		if forfeited > 0 {
			dues = append(dues, movement{kind.purpose, j.escrow, j.treasury, forfeited, build.RoundFirst})
		}
	}
	if !j.has(build.RuleUploadIsWork) && j.ending.delivers && int64(b.Uploader) < int64(len(b.Attempts)) {
		if w := j.attempts.winner; w == nil || w.index != int(b.Uploader) {
			dues = append(dues, movement{"upload", j.escrow, b.Attempts[b.Uploader].Worker, j.t.Params.UploadFee, 0})
		}
	}
	return dues, earners
}

// settlement returns the transfers at the end of the build, in order. Slashes and fines pay fees first, and their remainder goes to the treasury.
// Escrow pays the remaining fees, the builder's price and the charge for priority. If the price is negative, the builder pays the requester. Any
// money left in escrow returns to the requester.
func (j *judge) settlement(price escrow.Credits, losses map[int]escrow.Credits) []movement {
	b := j.b
	var out []movement
	move := func(m movement) {
		if m.amount != 0 {
			out = append(out, m)
		}
	}
	dues, earners := j.fees(losses)
	for i := range b.Attempts {
		left, loses := losses[i]
		if !loses {
			continue
		}
		a := &b.Attempts[i]
		for k := range dues {
			part := dues[k]
			if !j.slashPays(part.purpose) {
				continue
			}
			part.from, part.amount = a.Worker, min(part.amount, left)
			move(part)
			dues[k].amount -= part.amount
			left -= part.amount
		}
		purpose := "fine"
		if j.ending.slashed[i] {
			purpose = "slash"
		}
		move(movement{purpose, a.Worker, j.treasury, left, a.Round})
	}
	if j.timedSpot() {
		fitFees(dues, b.Terms.Budget-max(0, price))
	}
	rest := b.Terms.Budget + b.Terms.Priority
	pay := func(m movement) {
		move(m)
		rest -= m.amount
	}
	var dispute escrow.Credits // the cost of the dispute that slashes and fines do not cover
	for _, d := range dues {
		pay(d)
		if disputed(d.purpose) || d.purpose == "validator" && d.to == j.ending.instead {
			dispute += d.amount
		}
	}
	if b.Verdict == build.Upheld && b.Contest != nil {
		pay(movement{"challenge", j.escrow, j.treasury, b.Contest.Bond, 0})
	}
	if w := j.attempts.winner; w != nil {
		if price > 0 {
			pay(movement{"price", j.escrow, w.Worker, price, 0})
		} else {
			move(movement{"failure", w.Worker, b.Requester, -price, 0})
		}
		if part := j.uploadPenalty(); part > 0 {
			move(movement{"upload", w.Worker, b.Attempts[b.Uploader].Worker, part, 0})
		}
		move(movement{"fine", w.Worker, j.treasury, j.builderLacking(*w, price, losses), 0})
		pay(movement{"price", j.escrow, j.treasury, max(0, min(j.unearned(price)-dispute, rest-b.Terms.Priority)), 0})
	}
	for _, m := range j.supplements(earners, rest-b.Terms.Priority) {
		pay(m)
	}
	if w := j.attempts.winner; w != nil {
		pay(movement{"risk", j.escrow, j.treasury, j.riskCharge(*w, losses, b.Terms.Budget+b.Terms.Priority-rest), 0})
	}
	if b.FirstAwardedAt > 0 {
		pay(movement{"priority", j.escrow, j.treasury, b.PriorityCharge, 0})
	}
	move(movement{"refund", j.escrow, b.Requester, rest, 0})
	return out
}

// payment returns the winner's pay; if it is negative, the winner owes it.
func (j *judge) payment() escrow.Credits {
	w, b := j.attempts.winner, j.b
	if j.stopped() && !j.house {
		return max(0, j.earned(*w))
	}
	if w == nil || j.house || !w.opened() || j.ending.slashed[w.index] {
		return 0
	}
	if j.has(build.RuleConfirmedResultPaid) {
		return j.wages(*w)
	}
	switch j.ending.verdict {
	case build.Agreed, build.Unsampled:
		return j.debt(j.earned(*w))
	case build.Judged:
		if w.result() == j.ending.result {
			return j.debt(j.earned(*w))
		}
		return j.debt(-min(b.Terms.Reserve, max(0, b.Reference))) // a limit was hit, so the build has failed
	case build.NonDeterministic, build.EnvironmentDependent:
		if j.ending.delivers && j.sameShape() {
			return j.bidPrice()
		}
	}
	return 0
}

// debt caps a negative price, so that the winner owes at most its stake. If another worker had to upload for the winner, the
// upload fee comes out of the stake first.
func (j *judge) debt(price escrow.Credits) escrow.Credits {
	return max(price, j.uploadPenalty()-j.b.Stake)
}

// earned returns the builder's pay for a correct result.
func (j *judge) earned(w indexedAttempt) escrow.Credits { return j.fullPrice(w) - j.keptBackFees() }

// fullPrice returns the builder's price. Without an auction, the pool's rules set it.
func (j *judge) fullPrice(w indexedAttempt) escrow.Credits {
	switch lottery := j.lotteryPrice(); {
	case j.timed():
		return j.timedPrice(w)
	case lottery > 0:
		return lottery
	case j.b.Posted:
		return j.metered(j.b.Share)
	}
	return j.auctionPrice(w)
}

// auctionPrice returns the price that an auction has cleared: the build's value to the requester minus the reference score,
// which plays the part of the second price. It is kept within plus or minus the reserve price, and below the ceiling.
func (j *judge) auctionPrice(w indexedAttempt) escrow.Credits {
	b := j.b
	finish := j.finished(w) - b.OpenedAt - (b.AwardedAt - b.FirstAwardedAt)
	r := b.Terms.Reserve
	price := j.value(finish) - b.Reference
	if j.has(build.RuleSpeedPromised) && len(j.awards) > 0 {
		bid := &b.Bids[j.awards[len(j.awards)-1].bid]
		offered, promised := j.offered(bid)
		reference := max(b.Reference, min(offered-j.rankingPrice(bid), j.awards[0].reference))
		price = offered - reference
		if promised {
			price = max(j.value(finish)-reference, min(0, price))
		}
	}
	return j.capped(max(-r, min(r, price)))
}

// offered returns what the build is worth to the requester if this bid wins, which depends on the finish time. Normally
// the time is the one that the bidder promised. If the bidder promised none, the duration in the build's terms is used,
// and the result `promised` is false.
func (j *judge) offered(bid *build.Bid) (worth escrow.Credits, promised bool) {
	switch {
	case !j.has(build.RuleSpeedPromised):
	case bid.Finish < 0:
		return j.value(-bid.Finish), true
	case bid.Result == [32]byte{}:
		return j.value(j.b.Terms.Size.Millis), false
	}
	return j.value(bid.Finish), true
}

// metered converts the price `rate` into the cost of the whole build. A pool with batch auctions may charge by the second.
// It then uses the median run time of builder and validators, and caps the cost at the reserve price. In other pools with
// flat fees, `rate` is already the whole cost.
func (j *judge) metered(rate escrow.Credits) escrow.Credits {
	if !j.b.Posted || j.t.Pool.Lane != build.LaneBatch || !j.t.Pool.Batch.Metered {
		return rate
	}
	took, measured := j.median()
	if j.stopped() {
		w := j.attempts.winner
		took, measured = min(j.b.VerdictAt-w.StartedAt, j.b.Terms.TimeoutMillis), w.StartedAt > 0
	}
	if !measured {
		return 0
	}
	cost := new(big.Int).Mul(big.NewInt(int64(rate)), big.NewInt(took))
	cost.Div(cost, big.NewInt(1000))
	if r := big.NewInt(int64(j.b.Terms.Reserve)); cost.Cmp(r) > 0 {
		cost = r
	}
	j.notProven("that the run times are true: the builder and the validators measured them, and nobody else can check them")
	return escrow.Credits(cost.Int64())
}

// sameShape reports whether the results of the first round differ only in the content of files.
func (j *judge) sameShape() bool {
	shapes := map[[32]byte]bool{}
	for _, a := range j.firstParties() {
		if a.opened() {
			shapes[a.Opening.Summary.Shape] = true
		}
	}
	return len(shapes) <= 1
}

// checkEscrowBalance checks that the escrow account ends at zero.
func (j *judge) checkEscrowBalance() {
	var in, out big.Int
	for i := range j.b.Transfers {
		t := &j.b.Transfers[i]
		if t.To == j.escrow {
			in.Add(&in, big.NewInt(int64(t.Amount)))
		}
		if t.From == j.escrow {
			out.Add(&out, big.NewInt(int64(t.Amount)))
		}
		if t.Amount <= 0 {
			j.deviatef(fmt.Sprintf("Build.Transfers[%d].Amount", i), "more than 0", "%v", t.Amount)
		}
	}
	if in.Cmp(&out) != 0 {
		j.deviatef("Build.Transfers", "equal totals into and out of escrow", "%v in, %v out", &in, &out)
	}
}
