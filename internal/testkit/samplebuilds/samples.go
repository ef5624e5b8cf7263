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
