package operating

import (
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/account"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/build"
)

// runPay returns the pay for an attempt at the validators' rate. Fees and fines are multiples of it.
func runPay(a *gavelv1.Attempt) int64 { return farmtest.RunPay(farmtest.ValidatorRate, a.PaidMillis) }

// checkMoney wants that the requester has paid for one build. If it costs more, the build was settled twice. Workers
// that are fined pay a part of it.
func (c *killCell) checkMoney(r *client.Report, before *account.LedgerReport, commandKilled bool) {
	c.T.Helper()
	if r.Payment == nil {
		c.T.Fatalf("a settled build without a payment: %+v", r)
	}
	after, b := c.Balanced(), c.Record(c.build)
	fines := c.checkFines(b, before, after, commandKilled)
	fees, dispute := int64(farmtest.AuctioneerFee), int64(0)
	for _, v := range r.Validators {
		fees += farmtest.RunPay(farmtest.ValidatorRate, c.Line(r, v.Worker).PaidMillis)
	}
	for _, a := range b.Attempts {
		if a.Round != build.RoundFirst.String() {
			dispute += runPay(a)
		}
	}
	builder := c.Line(r, r.Winner)
	least := fees + *r.Payment
	most := fees + farmtest.RunPay(builder.Rate, builder.PaidMillis) // the treasury gets a price that the builder has not earned
	most += max(0, dispute-fines)
	was, _ := before.Find(newfarm.RequesterName)
	is, _ := after.Find(newfarm.RequesterName)
	if cost := was.Available - is.Available; cost != r.Bill.Total || cost < least || cost > most {
		c.T.Errorf("the build cost %d micro-credits, want %d to %d: workers paid %d, and the bill is %+v", cost, least, most, fines, r.Bill)
	}
}

// checkFines checks what each worker has lost in a build, and returns the sum. A worker that dies before its commitment, or
// is so slow that its assignment expires, pays for two runs. A worker whose command was killed pays at least as much.
func (c *killCell) checkFines(b *gavelv1.Build, before, after *account.LedgerReport, commandKilled bool) (sum int64) {
	c.T.Helper()
	earned, fine, lateBidder := map[string]int64{}, map[string]int64{}, map[string]bool{}
	for _, a := range b.Attempts {
		fine[a.Worker] = 2 * runPay(a)
	}
	for _, t := range b.Transfers {
		earned[t.To] += t.Amount
		lateBidder[t.From] = lateBidder[t.From] || t.Purpose == "forfeit"
	}
	for _, name := range c.workers() {
		had, _ := before.Find(name)
		has, _ := after.Find(name)
		// A worker refills its stake from its earnings, so only the sum of both shows what it lost.
		lost := earned[name] + had.Stake + had.Available - has.Stake - has.Available
		least, most := int64(0), fine[name]
		switch {
		case name == c.culprit && commandKilled:
			least, most = fine[name], had.Stake
		case lateBidder[name]:
			most += lateBidFine
		}
		if lost < least || lost > most {
			c.T.Errorf("%s lost %d, want %d to %d: it earned %d, and went from %+v to %+v", name, lost, least, most, earned[name], had, has)
		}
		sum += lost
	}
	return sum
}

// lateBidFine is what a worker pays that opens its bid too late, as it may on a busy machine.
const lateBidFine = 1_000_000
