package worker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A worker registers once in each life, and says hello when it was away or
// offers something else.
func TestRegistersAndSaysHello(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Stake, c.Slots = 5, 3 })
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{}
	b.farm.await(t, "the registration", func() bool { return len(b.farm.of(build.TypeRegister)) == 1 })
	m := b.farm.of(build.TypeRegister)[0].(*build.Register)
	if m.Name != "w1" || m.Stake != 5 || m.Slots != 3 || build.AccountID(m.Key) != b.signer.ID || !slices.Equal(m.Platforms, []string{"host"}) {
		t.Errorf("registered %+v", m)
	}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 1}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 2, Absent: true}
	b.farm.await(t, "the hello", func() bool { return len(b.farm.of(build.TypeUpdate)) == 1 })
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 3}
	b.runner.mu.Lock()
	b.runner.roots = []string{"sha256:bb", "host"}
	b.runner.mu.Unlock()
	if err := b.w.readRoots(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.farm.await(t, "the new offer", func() bool { return len(b.farm.of(build.TypeUpdate)) == 2 })
	if u := b.farm.of(build.TypeUpdate)[1].(*build.Update); !slices.Equal(u.Platforms, []string{"host", "sha256:bb"}) || !b.w.offers("sha256:bb") || b.w.offers("sha256:aa") {
		t.Errorf("offers %v", u.Platforms)
	}
	b.restart()
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 4}
	b.farm.await(t, "the registration of the next life", func() bool { return len(b.farm.of(build.TypeRegister)) == 2 })
}

// A worker that was told to take no new work keeps to that when it says hello, and puts up no
// stake that its owner has taken back.
func TestStaysDrained(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Stake = 5 })
	b.farm.answer = func(_ build.Type, m wire.Record) error {
		if r, registers := m.(*build.Register); registers && r.Stake > 0 {
			return refusal(build.CodeFunds) // so that it owes its stake
		}
		return nil
	}
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{}
	b.farm.await(t, "the registration", func() bool { return len(b.farm.of(build.TypeRegister)) == 1 })
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 1, Draining: true, Absent: true}
	b.farm.await(t, "the hello", func() bool { return len(b.farm.of(build.TypeUpdate)) == 1 })
	if u := b.farm.of(build.TypeUpdate)[0].(*build.Update); !u.Draining || len(b.farm.of(build.TypeStake)) != 0 {
		t.Errorf("it says %+v and deposits %d times", u, len(b.farm.of(build.TypeStake)))
	}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 2}
	b.farm.await(t, "the stake, once it works again", func() bool { return len(b.farm.of(build.TypeStake)) == 1 })
}

// A whole round through the loop: bid, open, win, build, commit.
func TestLoopServesWhatIsAsked(t *testing.T) {
	b := newBench(t, nil)
	b.loop()
	a := auction("a")
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 1, Stake: 100_000_000, Auctions: []*gavelv1.Auction{a, {Auction: []byte("ill-formed")}}}
	b.farm.await(t, "the bid", func() bool { return len(b.farm.of(build.TypeBid)) == 1 })
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 2, Reveals: [][]byte{a.Auction}}
	b.farm.await(t, "the opening", func() bool { return len(b.farm.of(build.TypeReveal)) == 1 })
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 3, Leases: []*gavelv1.Lease{b.assignment("l", true), {}}}
	b.farm.await(t, "the commitment", func() bool { return len(b.commits()) == 1 })
}

// An uploader holds an assignment too: it is renewed for as long as the upload waits.
func TestUploaderKeepsItsAssignment(t *testing.T) {
	b := newBench(t, nil)
	o := b.serve("l", false)
	var r attemptRecord
	if _, err := b.stateDB.Get(bucketAttempts, id("l"), &r); err != nil {
		t.Fatal(err)
	}
	r.LeaseMillis = 30 // a tenth of a second passes in no time
	if err := b.stateDB.Put(bucketAttempts, id("l"), &r); err != nil {
		t.Fatal(err)
	}
	d := b.w.uploader.(*deliverer)
	var releases []func()
	for range uploadsAtOnce {
		release, err := d.slots.take(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		releases = append(releases, release)
	}
	done := make(chan error, 1)
	go func() {
		done <- d.Upload(t.Context(), upload{assignment: id("l"), build: id("build"), result: o.Summary.Digest()})
	}()
	b.farm.await(t, "three heartbeats", func() bool { return len(b.farm.of(build.TypeHeartbeat)) >= 3 })
	for _, release := range releases {
		release()
	}
	if err := <-done; err != nil || len(b.farm.delivered) != 1 {
		t.Errorf("delivered %d: %v", len(b.farm.delivered), err)
	}
}

// A duty is tried until it succeeds, again after a while if it is still asked
// for, never twice at once, and not at all once it is not.
func TestDuties(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDuties(slog.New(slog.DiscardHandler), func() {})
		var runs, active atomic.Int64
		fail := true
		asked := []duty{{key: dutyKey{kind: dutyReveal}, run: func(ctx context.Context) error {
			if active.Add(1) > 1 {
				t.Error("two at once")
			}
			defer active.Add(-1)
			runs.Add(1)
			if !retry.Pause(ctx, time.Second) {
				return ctx.Err()
			}
			if fail {
				return errors.New("not yet")
			}
			return nil
		}}}
		follow := func(ds []duty, after time.Duration) time.Duration {
			time.Sleep(after)
			synctest.Wait()
			next := d.follow(t.Context(), ds)
			synctest.Wait()
			return next
		}
		check := func(want int64, what string) {
			t.Helper()
			if runs.Load() != want {
				t.Errorf("%s: run %d times, want %d", what, runs.Load(), want)
			}
		}
		follow(asked, 0)
		follow(asked, 500*time.Millisecond)
		check(1, "under way")
		if next := follow(asked, 600*time.Millisecond); next <= 0 || next > retryFirst {
			t.Errorf("next try in %v", next)
		}
		check(1, "failed, waits")
		fail = false
		follow(asked, retryFirst)
		check(2, "tried again")
		follow(asked, 2*time.Second)
		check(2, "done")
		follow(asked, repeatAfter)
		check(3, "still asked for")
		follow(nil, 0) // cancelled while it runs
		follow(asked, 0)
		check(4, "asked for anew")
		follow(nil, 0)
		d.wait()
		if len(d.tasks) != 0 {
			t.Errorf("%d tasks are remembered", len(d.tasks))
		}
	})
}

func TestRefusals(t *testing.T) {
	// A commitment in the wrong state may have overtaken its start, so it is sent once more.
	for code, want := range map[build.Code]int{build.CodeWrongState: 2, build.CodeStale: 1, build.CodeBusy: 3, build.CodeNotReady: 3} {
		b := newBench(t, nil)
		tries := 0
		b.farm.answer = func(kind build.Type, _ wire.Record) error {
			if kind != build.TypeCommit {
				return nil
			}
			if tries++; tries <= 2 {
				return refusal(code)
			}
			return nil
		}
		if err := b.w.workshop.serve(t.Context(), b.parsed(b.assignment("l", false))); err != nil {
			t.Fatal(err)
		}
		if tries != want {
			t.Errorf("code %d: sent %d times, want %d", code, tries, want)
		}
	}
}

// serve fulfils an assignment and returns its opening.
func (b *bench) serve(name string, builder bool) *build.Opening {
	b.t.Helper()
	if err := b.w.workshop.serve(b.t.Context(), b.parsed(b.assignment(name, builder))); err != nil {
		b.t.Fatal(err)
	}
	c := b.commits()
	return b.opening(c[len(c)-1])
}
