package client

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
)

// People whose build waits are told what each worker does instead.
func TestWhyABuildWaits(t *testing.T) {
	worker := func(id byte, change func(*gavelv1.Worker)) *gavelv1.Worker {
		w := &gavelv1.Worker{Id: []byte{id}, Name: "worker-" + string('0'+id), Pool: "default", Operator: "o", Platforms: []string{"host"}, Slots: 2}
		if change != nil {
			change(w)
		}
		return w
	}
	busy := func(w *gavelv1.Worker) { w.Engaged = 2 }
	batch := func(b *gavelv1.Build) *gavelv1.Build {
		b = proto.CloneOf(b)
		b.Lane = "batch"
		return b
	}
	b := &gavelv1.Build{Id: []byte("b"), State: "queued", Pool: "default", Platform: "host", Requester: []byte("r"), SubmittedMillis: 5, Stake: 3}
	all := []*gavelv1.Account{{Id: []byte{1}, Stake: 3}, {Id: []byte{2}, Stake: 3}, {Id: []byte{3}, Stake: 2}, {Id: []byte("r"), Operator: "mine"}}
	older := &gavelv1.Build{Id: []byte("a"), State: "queued", Pool: "default", SubmittedMillis: 4}
	for name, c := range map[string]struct {
		workers []*gavelv1.Worker
		queue   []*gavelv1.Build
		info    *gavelv1.InfoResponse
		want    []string
		lane    func(*gavelv1.Build) *gavelv1.Build
	}{
		"a batch pool without a cheap ask": {workers: []*gavelv1.Worker{worker(1, nil)}, lane: batch, want: []string{"the build waits until a worker's ask is at or below the reserve price of pool default. To see that price, run gavel pool show default"}},
		"no worker":                        {want: []string{"pool default has no worker"}},
		"each for its own reason": {
			workers: []*gavelv1.Worker{
				worker(2, busy), worker(1, busy), worker(3, nil),
				worker(4, func(w *gavelv1.Worker) { w.Absent = true }), worker(5, func(w *gavelv1.Worker) { w.Draining = true }),
				worker(6, func(w *gavelv1.Worker) { w.Platforms = []string{"sha256:aa"} }), worker(7, func(w *gavelv1.Worker) { w.Operator = "mine" }),
				worker(8, func(w *gavelv1.Worker) { w.LeasedTo = []byte("somebody") }), worker(9, func(w *gavelv1.Worker) { w.Pool = "other" }),
			},
			want: []string{
				"no worker of pool default can take it now", "busy with other builds: worker-1, worker-2", "leased to somebody else: worker-8", "too little free stake: worker-3",
				"draining, so not taking new work: worker-5", "absent, not answering the farm: worker-4", "owned by the requester's own operator: worker-7", "without the image that the build runs in: worker-6",
			},
		},
		"others before it":  {workers: []*gavelv1.Worker{worker(1, nil), worker(2, busy)}, queue: []*gavelv1.Build{b, older}, want: []string{"1 free worker of pool default can take it, but 1 build is ahead of it in the queue"}},
		"about to begin":    {workers: []*gavelv1.Worker{worker(1, nil)}, queue: []*gavelv1.Build{b}},
		"shared workers":    {workers: []*gavelv1.Worker{worker(1, func(w *gavelv1.Worker) { w.Pool = "other" })}, info: &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{{Name: "default", Shares: "other"}}}},
		"another group key": {info: &gavelv1.InfoResponse{Handover: "draining"}, want: []string{"the coordinators are changing their group key, so no build starts until the running builds have ended"}},
	} {
		if c.info == nil {
			c.info = &gavelv1.InfoResponse{}
		}
		of := b
		if c.lane != nil {
			of = c.lane(b)
		}
		if got := WhyQueued(of, c.info, c.workers, all, c.queue); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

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
