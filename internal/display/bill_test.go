package display

import (
	"math/rand/v2"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

// sampleBuild returns a settled build of a rate pool, with a random part of the payments that the farm knows.
func sampleBuild(random *rand.Rand) *gavelv1.Build {
	b := &gavelv1.Build{Lane: "rate", State: "settled", RequesterName: "kim", Rate: 10_000, ValidatorRate: 10_000, PaidCpuMillis: 1000}
	left := int64(1_000_000)
	b.Transfers = []*gavelv1.Transfer{{Purpose: "escrow", From: "kim", To: EscrowName, Amount: left}}
	maybePay := func(purpose, from, to string) {
		if random.IntN(2) == 0 {
			return
		}
		amount := 1 + random.Int64N(1000)
		b.Transfers = append(b.Transfers, &gavelv1.Transfer{Purpose: purpose, From: from, To: to, Amount: amount})
		if from == EscrowName {
			left -= amount
		}
	}
	for _, run := range []struct {
		round, worker, purpose string
		seat                   uint32
	}{
		{"first", "w1", "price", 0}, {"first", "w2", "validator", 1}, {"first", "w2", "validator", 2}, {"first", "w3", "validator", 2},
		{"recheck", "w2", "recheck", 1}, {"panel", "w4", "panel", 1},
	} {
		if random.IntN(4) > 0 {
			b.Attempts = append(b.Attempts, &gavelv1.Attempt{Round: run.round, Seat: run.seat, Worker: run.worker, WorkedMillis: random.Int64N(3)})
		}
		maybePay(run.purpose, EscrowName, run.worker)
		maybePay(run.purpose, "forger", run.worker)
		maybePay("supplement", EscrowName, run.worker)
	}
	for _, purpose := range []string{"validator", "price", "risk", "priority"} {
		maybePay(purpose, EscrowName, treasuryName)
	}
	maybePay("auctioneer", EscrowName, "coordinator-1")
	maybePay("upload", "w1", "w2")
	maybePay("slash", "forger", treasuryName)
	maybePay("failure", "w1", "kim")
	maybePay("reimbursement", treasuryName, "kim")
	b.Transfers = append(b.Transfers, &gavelv1.Transfer{Purpose: "refund", From: EscrowName, To: "kim", Amount: left})
	return b
}

// The bill of a cancelled build had one line of 0.02 credits, and a total of 0.10.
func TestBillAddsUpToItsTotal(t *testing.T) {
	for seed := range uint64(2000) {
		bill := NewBill(sampleBuild(rand.New(rand.NewPCG(seed, 0))))
		var sum int64
		for _, l := range bill.Lines {
			sum += l.Paid
		}
		for _, other := range bill.Others {
			sum += other.Amount
		}
		if sum != bill.Total {
			t.Fatalf("seed %d: the lines add up to %d: %+v", seed, sum, bill)
		}
	}
}
