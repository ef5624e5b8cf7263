package client

import (
	"strconv"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

// A process may be stopped only when no build needs its worker.
func TestWhatStillNeedsAWorker(t *testing.T) {
	for want, a := range map[int]*gavelv1.Assignments{
		0: {Uploads: []*gavelv1.Upload{{Build: []byte("a"), Evidence: true}}},
		1: {Reveals: [][]byte{[]byte("auction")}},
		2: {Auctions: []*gavelv1.Auction{{Build: []byte("a"), Committed: true}, {Build: []byte("b")}}, Asks: []*gavelv1.AskDuty{{Pool: "batch", Opens: 7}, {Pool: "other"}}},
		3: {Leases: []*gavelv1.Lease{{Build: []byte("a")}}, Uploads: []*gavelv1.Upload{{Build: []byte("b")}}, Awarded: [][]byte{[]byte("a"), []byte("c")}},
	} {
		if got := countBuildsNeeding(a); got != want {
			t.Errorf("%v: %d builds, want %d", a, got, want)
		}
	}
}

// A worker that takes no new work can still be drawn for builds whose auction had been opened, also
// those of a pool that shares its workers.
func TestWhatMayStillDrawAWorker(t *testing.T) {
	pools := []*gavelv1.Pool{{Name: "default"}, {Name: "batch", Shares: "default"}, {Name: "other"}}
	var running []*Listed
	for i, b := range []Listed{{Pool: "default", State: "running"}, {Pool: "default", State: "queued"}, {Pool: "batch", State: "bidding"}, {Pool: "other", State: "running"}} {
		b.Build = strings.Repeat("0"+strconv.Itoa(i), 32)
		running = append(running, &b)
	}
	if got := mayDraw(&Worker{Pool: "default"}, pools, running); len(got) != 2 || got[0][0] != 0 || got[1][0] != 2 {
		t.Errorf("%v, want the first and the third", got)
	}
}
