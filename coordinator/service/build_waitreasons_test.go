package service

import (
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// The requester learns that a validator is busy, and nobody learns from that who it is.
func TestWaitsNameNoValidator(t *testing.T) {
	f := newFarm(t)
	p := newProject(t, "one")
	id := f.submit(p, "house")
	f.draw()
	reasons := func(who *party) string {
		t.Helper()
		b, err := who.Farm().GetBuild(t.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
		check(t, err)
		return strings.Join(b.Waiting.Reasons, "; ")
	}
	holders, leases := f.assignments(id)
	f.commit(p, holders[0], id, leases[0], result("app"), "builder")
	f.draw()
	if got := reasons(f.requester); got != "" {
		t.Errorf("with a free validator: %q", got)
	}
	holders, _ = f.assignments(id)
	f.FSM.Read(func(st *raftfsm.State) {
		w, _ := st.Worker(holders[0].ID())
		w.Engaged++
	})
	if got := reasons(f.requester); !strings.HasPrefix(got, "1 validator is busy") || strings.Contains(got, "worker-") {
		t.Errorf("the requester reads %q", got)
	}
	if got := reasons(f.stranger); got != "" {
		t.Errorf("a stranger reads %q", got)
	}
}

// Anybody may ask why another's build waits, so the counts leave out the seats that are hidden from the caller.
func TestQueuedBuildCountsNoHiddenSeat(t *testing.T) {
	f, id, _ := validating(t)
	f.FSM.Read(func(st *raftfsm.State) {
		running, _ := st.Build(id)
		b := &build.Build{State: build.Queued, SubmittedAt: st.Now(), AuctionNumber: 1, Terms: running.Terms}
		for caller, busy := range map[build.ID]bool{f.stranger.ID(): false, f.requester.ID(): true} {
			if got := strings.Join(waitReasons(st, b, caller).Reasons, "; "); strings.Contains(got, "busy with other builds") != busy {
				t.Errorf("%s reads %q", st.Name(caller), got)
			}
		}
	})
}

func TestQueuedBuildHasItsLanesReasons(t *testing.T) {
	f := newFarm(t)
	f.FSM.Read(func(st *raftfsm.State) {
		workers := st.Workers()
		slices.SortFunc(workers, func(a, b *build.Worker) int { return strings.Compare(a.Name, b.Name) })
		workers[0].Engaged, workers[4].Absent = 1, true
		house, _ := st.Pool("house")
		market, _ := st.Market("house")
		market.Epoch.Next = []build.Ask{{Worker: workers[1].ID}}
		market.Epoch.Last = &build.Clearing{}
		for _, w := range st.Workers() {
			if price, asks := map[string]int64{"worker-1": 5, "worker-2": 21, "worker-3": 20}[w.Name]; asks {
				market.Epoch.Last.Asks = append(market.Epoch.Last.Asks, build.Ask{Worker: w.ID, Price: escrow.Credits(price * 1000)})
			}
		}
		const none = "no worker of pool house can take it now; absent, not answering the farm: worker-5; "
		for lane, want := range map[build.Lane]string{
			build.LaneHouse: "",
			build.LaneSpot:  none + "busy with other builds: 1 worker; too little free stake: 3 workers",
			build.LaneRate: none + "asking more than the pool's 0.02 a core-second: worker-2; busy with other builds: 1 worker; " +
				"too little free stake: 1 worker; without a rate in this pool yet: worker-4",
			build.LaneBatch: none + "without an ask at or below the pool's reserve of 0: 3 workers; without an open ask that has capacity left, until the next epoch: 1 worker",
		} {
			pool := *house
			pool.Lane, pool.Rate = lane, build.DefaultRateRules()
			b := &build.Build{State: build.Queued, SubmittedAt: st.Now(), Terms: build.Terms{Pool: "house", Platform: "host"}}
			if got := strings.Join(whyQueued(st, &pool, b, seatVisibilityOf(st, b.Requester)), "; "); got != want {
				t.Errorf("%v: %q, want %q", lane, got, want)
			}
			gaveUp := build.Attempt{Domain: workers[2].DomainIn(&pool)}
			b.Attempts = []build.Attempt{gaveUp, gaveUp}
			got := strings.Join(whyQueued(st, &pool, b, seatVisibilityOf(st, b.Requester)), "; ")
			if strings.Contains(got, "given this build up twice: worker-3") != (lane == build.LaneRate) {
				t.Errorf("%v, after two defaults: %q", lane, got)
			}
		}
	})
}

// A build waited for ten minutes under a ceiling, and its requester read only "waiting for its turn".
func TestPricedOutBuildNamesTheAmountToItsRequester(t *testing.T) {
	f, id, _ := validating(t)
	f.FSM.Read(func(st *raftfsm.State) {
		running, _ := st.Build(id)
		for _, c := range []struct {
			state  build.State
			caller build.ID
			left   int64
			named  bool
		}{
			{build.Queued, f.requester.ID(), 600_000, true},
			{build.Bidding, f.requester.ID(), 600_000, true},
			{build.Queued, f.stranger.ID(), 600_000, false},
			{build.Queued, f.requester.ID(), 0, false},
		} {
			b := &build.Build{
				State: c.state, Requester: running.Requester, SubmittedAt: st.Now(), NotBefore: st.Now(), Terms: running.Terms,
				PricedOut: build.PricedOut{Bid: 3_600_000, Ceiling: 2_000_000, Until: st.Now() + c.left},
			}
			got := strings.Join(waitReasons(st, b, c.caller).Reasons, "; ")
			if named := strings.Contains(got, "asks 3.6 credits") && strings.Contains(got, "a ceiling of 2;"); named != c.named {
				t.Errorf("%s reads %q of a build that is %v, with %d ms left", st.Name(c.caller), got, c.state, c.left)
			}
		}
	})
}

// A build of two processors read "it needs 6 operators" while six were present, and was sent to undrain a small machine.
func TestABuildThatAwaitsLargeMachinesNamesTheSize(t *testing.T) {
	f := newSizedMarket(t)
	for _, i := range []int{0, 1, 7} {
		f.send(i, build.TypeUpdate, &build.Update{Platforms: []string{build.PlatformHost}, Draining: true})
	}
	f.Do(f.requester.Key, build.TypeSubmit, &build.Submit{Terms: sizedTerms(t, 2000)})
	f.FSM.Read(func(st *raftfsm.State) {
		if why := strings.Join(awaitedWorkers(st, st.Live()[0]), "; "); !strings.Contains(why, "it needs 6 operators with 2 processors. Drained: worker-1, worker-2 (") {
			t.Errorf("the build waits because %q", why)
		}
	})
}

// A private pool has no stakes, but its build read that too few could "put up its stake".
func TestAPrivatePoolsBuildAwaitsNoStake(t *testing.T) {
	f := newFarm(t)
	f.FSM.Read(func(st *raftfsm.State) {
		pool, _ := st.Pool("house")
		b := &build.Build{State: build.Queued, Requester: f.requester.ID(), SubmittedAt: st.Now() - 2*beginsWithinMillis, Terms: build.Terms{Pool: "house", Platform: "host"}}
		if why := strings.Join(whyNoWorker(st, pool, b, seatVisibilityOf(st, b.Requester)), "; "); !strings.HasSuffix(why, "too few of the others can validate it") {
			t.Errorf("the build waits because %q", why)
		}
	})
}
