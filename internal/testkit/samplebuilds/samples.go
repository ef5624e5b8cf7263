// Package samplebuilds is a kit for tests: builds as a farm shows them, such as one that was
// forged and judged by a panel. Only tests import it. Every call makes a new value, so that a
// test can change it. ReadRowLogs reads the log of a shift.
package samplebuilds

import (
	"bytes"
	"fmt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func ID(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }

func Attempt(round build.Round, seat uint32, n string, result byte) *gavelv1.Attempt {
	a := &gavelv1.Attempt{Round: round.String(), Seat: seat, Worker: "worker-" + n, Operator: "operator-" + n, State: "opened", CommittedMillis: 5}
	if result != 0 {
		a.Result, a.Agreed = ID(result), result == 1
	}
	return a
}

// Judged is one that worker-8 forged, with a seat that was replaced.
func Judged() *gavelv1.Build {
	return &gavelv1.Build{
		Id: ID(0xab), State: "settled", Verdict: "judged", Reason: "results differed; a panel of 3 decided against 1", Winner: "worker-8",
		Price: 180_000, Payment: 0, Reference: 8_900_000, MaximumPrice: 10_000_000, Auctioneer: "coordinator-2", Bids: 8, Reveals: 8,
		StartedMillis: 3, CommittedMillis: 5, VerdictMillis: 9, Delivered: true, Result: ID(1), Status: "exited", Slashed: []string{"worker-8"},
		RequesterName: "requester",
		Attempts: []*gavelv1.Attempt{
			Attempt(build.RoundFirst, 0, "8", 2),
			{Round: "first", Seat: 1, Worker: "worker-7", Operator: "operator-7", State: "silent"},
			Attempt(build.RoundFirst, 2, "3", 1), Attempt(build.RoundFirst, 1, "4", 1),
			Attempt(build.RoundRecheck, 0, "8", 3), Attempt(build.RoundRecheck, 1, "4", 1), Attempt(build.RoundRecheck, 2, "3", 1),
			Attempt(build.RoundPanel, 1, "5", 1), Attempt(build.RoundPanel, 2, "6", 1), Attempt(build.RoundPanel, 3, "1", 1),
		},
		Transfers: []*gavelv1.Transfer{
			{Id: ID(1), Purpose: "escrow", From: "requester", To: "escrow", Amount: 21_100_000},
			{Id: ID(2), Purpose: "slash", From: "worker-8", To: "treasury", Amount: 11_900_000},
			{Id: ID(3), Purpose: "refund", From: "escrow", To: "requester", Amount: 21_100_000},
		},
	}
}

func House() *gavelv1.Build {
	b := Judged()
	b.House, b.Price, b.Reference, b.Auctioneer, b.Transfers, b.Slashed = true, 0, 0, "", nil, nil
	return b
}

// Varied returns an agreed build whose validators found these things.
func Varied(asked []string, seats ...*gavelv1.Attempt) *gavelv1.Build {
	b := &gavelv1.Build{Id: make([]byte, 32), State: build.Settled.String(), Verdict: build.Agreed.String(), Status: build.StatusExited.String(), Delivered: true, Vary: asked}
	for i, s := range seats {
		s.Round, s.Seat, s.Worker, s.Agreed = build.RoundFirst.String(), uint32(i+1), fmt.Sprintf("worker-%d", i+1), true
		b.Attempts = append(b.Attempts, s)
	}
	return b
}

// Timed returns a command's first build in a spot pool that pays by time, among six operators. It declares 150 s, and takes
// about one. worker-1 has won it with a rate of 0.011, against 0.012 and 0.013.
func Timed() *gavelv1.Build {
	b := &gavelv1.Build{
		Id: ID(0xef), State: "settled", Verdict: "agreed", Lane: "spot", Pool: "default", RequesterName: "requester", Status: "exited", Delivered: true,
		Auctioneer: "coordinator-2", Bids: 3, Reveals: 3, DomainKind: "operator", MaximumPrice: 12_000_400,
		Winner: "worker-1", Price: 1_650_220, Reference: 10_200_160, Payment: 15_960,
		Size: &gavelv1.Size{Millis: 150_000}, LimitMillis: 600_000, FixedMillis: 20, PaidCpuMillis: 1000,
		Rate: 15_200, ForgoneRate: 3_200, ValidatorRate: 20_000,
		Opened: []*gavelv1.Bid{{Worker: "worker-1", Price: 1_650_220}, {Worker: "worker-2", Price: 1_800_240}, {Worker: "worker-3", Price: 1_950_260}},
		Transfers: []*gavelv1.Transfer{
			{Id: ID(1), Purpose: "escrow", From: "requester", To: "escrow", Amount: 36_011_200},
			{Id: ID(2), Purpose: "auctioneer", From: "escrow", To: "coordinator-2", Amount: 10_000},
			{Id: ID(3), Purpose: "validator", From: "escrow", To: "worker-2", Amount: 21_000},
			{Id: ID(4), Purpose: "validator", From: "escrow", To: "worker-3", Amount: 20_600},
			{Id: ID(5), Purpose: "price", From: "escrow", To: "worker-1", Amount: 15_960},
			{Id: ID(6), Purpose: "refund", From: "escrow", To: "requester", Amount: 35_943_640},
		},
	}
	for seat, millis := range []struct{ worked, paid int64 }{{1000, 1030}, {1010, 1030}, {1030, 1010}} {
		a := Attempt(build.RoundFirst, uint32(seat), fmt.Sprint(seat+1), 1)
		a.WorkedMillis, a.PaidMillis = millis.worked, millis.paid
		b.Attempts = append(b.Attempts, a)
	}
	return b
}
