package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"gavel/api"
	"gavel/api/invitation"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// ChurnOptions say how many workers come and go.
type ChurnOptions struct {
	Seed            uint64
	Dir             string
	Workers, AtOnce int
}

// ChurnReport is what came of it.
type ChurnReport struct {
	Report
	Killed        int
	Longest       time.Duration // that a build has waited for a gone worker
	Before, After Footprint
}

// Footprint is what a farm without workers and live builds keeps.
type Footprint struct {
	Accounts, Workers int
	StateBytes        int // of the snapshot, without its settled builds
	Goroutines        int
}

const (
	// longestWait is how long a build may wait for a worker that has said goodbye or was killed.
	longestWait = 2 * time.Second
	// forgetAfter is longer than a command is valid, so that the state forgets the workers' commands too.
	forgetAfter = 11 * time.Minute
	// spareBytes and spareGoroutines are what a footprint may grow by: an operator, the invitation, connections between nodes.
	spareBytes, spareGoroutines = 1024, 20
)

// churn is a private pool whose workers all come by one reusable invitation.
type churn struct {
	*simulation
	invitation *invitation.Invitation
	next       atomic.Int64

	went   sync.Mutex // guards what follows
	gone   map[build.ID]bool
	killed map[build.ID]bool
}

// Churn lets workers come and go while builds run. It must be called in a bubble of testing/synctest.
func Churn(o ChurnOptions) (*ChurnReport, error) {
	s := &simulation{Options: Options{Seed: o.Seed, Dir: o.Dir}, random: rand.New(rand.NewPCG(o.Seed, 0)), began: time.Now(), settled: make(chan struct{}, 1)}
	s.report.Verdicts = map[string]int{}
	var err error
	if s.farm, err = found(o.Dir, s.random, 3, 0, 0, 2); err != nil {
		return nil, fmt.Errorf("founding the simulated farm: %w", err)
	}
	for _, n := range s.farm.nodes {
		n.start()
	}
	defer s.close()
	c, r := &churn{simulation: s, gone: map[build.ID]bool{}, killed: map[build.ID]bool{}}, new(ChurnReport)
	err = c.run(o, r)
	r.Report, r.Killed = s.report, len(c.killed)
	r.Findings, r.Entries, r.Took = s.farm.history.wrong(), s.farm.history.newest, time.Since(s.began)
	return r, err
}

func (c *churn) run(o ChurnOptions, r *ChurnReport) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if err := errors.Join(c.ready(), c.invite(ctx, o.AtOnce)); err != nil {
		return err
	}
	r.Before = c.footprint()
	var places, builders, watching sync.WaitGroup
	failed := make(chan error, o.AtOnce+len(c.farm.buyers))
	fail := func(err error) {
		if err != nil && ctx.Err() == nil {
			failed <- err
			cancel()
		}
	}
	built := make(chan struct{})
	for i, p := range c.farm.buyers {
		q := &requester{farm: c.farm, host: fmt.Sprintf("10.0.2.%d", i+1), signer: p, random: rand.New(rand.NewPCG(c.random.Uint64(), 5)), private: true}
		more := func() (int, bool) { n, _ := c.simulation.next(); return n, c.next.Load() <= int64(o.Workers) }
		builders.Go(func() { fail(q.run(ctx, more, c.done)) })
	}
	for i := range o.AtOnce {
		random := rand.New(rand.NewPCG(c.random.Uint64(), 8))
		places.Go(func() {
			for n := c.next.Add(1); n <= int64(o.Workers) && ctx.Err() == nil; n = c.next.Add(1) {
				fail(c.live(ctx, i, n, random, built, n > int64(o.Workers-o.AtOnce/2)))
			}
		})
	}
	watching.Go(func() { r.Longest = c.watch(built) })
	builders.Wait()
	close(built)
	places.Wait()
	watching.Wait()
	if ctx.Err() != nil {
		return <-failed
	}
	time.Sleep(forgetAfter + time.Minute)
	if err := c.asAdmin(ctx, build.TypeMint, &build.Money{Account: c.farm.admin.ID, Amount: 1}); err != nil { // old commands are forgotten at a new one
		return err
	}
	r.After = c.footprint()
	c.judge(r)
	return c.audit()
}

func (c *churn) judge(r *ChurnReport) {
	h, a, b := c.farm.history, r.After, r.Before
	h.same(c.farm.nodes)
	if a.Accounts != b.Accounts || a.Workers != b.Workers || a.StateBytes > b.StateBytes+spareBytes || a.Goroutines > b.Goroutines+spareGoroutines {
		h.find("the farm began with %+v and ends with %+v", b, a)
	}
	if r.Longest > longestWait {
		h.find("a build has waited %v for a gone worker", r.Longest)
	}
	if n := c.builds(); n == 0 || c.report.Verdicts[build.Agreed.String()] != n {
		h.find("the builds ended %v", c.report.Verdicts)
	}
}

func (c *churn) asAdmin(ctx context.Context, kind build.Type, m wire.Record) error {
	admin, err := c.farm.dial(ctx, "10.0.4.1", c.farm.admin, 0)
	if err != nil {
		return err
	}
	defer admin.Close()
	_, err = admin.Do(ctx, kind, m)
	return err
}

func (c *churn) invite(ctx context.Context, atOnce int) (err error) {
	v := build.JoinInvitation{Cluster: c.farm.genesis.Digest(), Role: escrow.Worker, Operator: "fleet", Pool: poolHouse, ExpiresWallMillis: time.Now().AddDate(1, 0, 0).UnixMilli()}
	if c.invitation, err = invitation.New(v, []string{"farm:7300"}, c.farm.admin.Sign); err != nil {
		return err
	}
	return c.asAdmin(ctx, build.TypeReusable, &build.Reusable{Invitation: c.invitation.JoinInvitation, AtOnce: uint32(atOnce), WaitMillis: 600_000, ForgetMillis: forgetAfter.Milliseconds()})
}

func (c *churn) read(look func(*raftfsm.State)) { c.farm.nodes[0].machine().Read(look) }

func (c *churn) footprint() (f Footprint) {
	time.Sleep(20 * time.Second) // for the log, and for connections that end
	synctest.Wait()
	_, snapshot := c.farm.nodes[0].machine().Snapshot()
	c.read(func(st *raftfsm.State) {
		f = Footprint{len(st.Ledger().Accounts()), len(st.Workers()), len(snapshot), runtime.NumGoroutine()}
		for _, b := range st.Builds() {
			f.StateBytes -= len(b.ID) + len(wire.Encode(b))
		}
	})
	return f
}

// live is the whole life of the n-th worker. In every other place it takes the name of the one before it.
// The last ones stay until the builds have ended.
func (c *churn) live(ctx context.Context, place int, n int64, random *rand.Rand, built <-chan struct{}, last bool) error {
	file := fmt.Sprint("passing-", n)
	key, err := newParty(c.Dir, file)
	if err = errors.Join(err, os.Remove(filepath.Join(c.Dir, file+".key"))); err != nil {
		return err
	}
	w := &worker{farm: c.farm, name: file, host: fmt.Sprintf("10.0.3.%d", place+1), signer: key, pool: poolHouse, operator: "fleet", slots: 2, reliable: true}
	if place%2 == 0 {
		w.name = fmt.Sprint("place-", place)
	}
	w.reset(rand.New(rand.NewPCG(random.Uint64(), 3)))
	client, err := c.farm.dial(ctx, w.host, key, place)
	if err != nil {
		return err
	}
	defer client.Close()
	for tries := 0; ; tries++ { // a killed worker holds its place and its name for a second
		_, err := client.Do(ctx, build.TypeJoinWorker, &build.JoinWorker{Key: key.Public, Name: w.name, Machine: "machine-" + w.name, Proof: c.invitation.Proof(key.ID)})
		if err == nil {
			break
		}
		if refused := new(api.RefusedError); !errors.As(err, &refused) || tries == 20 || !retry.Pause(ctx, 500*time.Millisecond) {
			return fmt.Errorf("worker %d joins: %w", n, err)
		}
	}
	w.start()
	defer func() {
		w.crash()
		c.went.Lock()
		defer c.went.Unlock()
		c.gone[key.ID] = true
	}()
	retry.Pause(ctx, 5*time.Second+time.Duration(random.Int64N(int64(15*time.Second))))
	if last {
		<-built
	}
	if random.IntN(3) == 0 && c.mayKill(key.ID) {
		return nil
	}
	_, err = client.Do(ctx, build.TypeLeave, &build.Leave{Step: build.LeaveDraining})
	for needing := 1; err == nil && needing > 0 && retry.Pause(ctx, 200*time.Millisecond); {
		c.read(func(st *raftfsm.State) { needing = st.Needing(key.ID) })
	}
	if err == nil {
		_, err = client.Do(ctx, build.TypeLeave, &build.Leave{Step: build.LeaveGoodbye})
	}
	return err
}

// mayKill notes that a worker is killed, unless one of its builds has lost a worker so already. A result is lost with
// all who hold it.
func (c *churn) mayKill(worker build.ID) (may bool) {
	c.went.Lock()
	defer c.went.Unlock()
	c.read(func(st *raftfsm.State) {
		may = !slices.ContainsFunc(st.Live(), func(b *build.Build) bool {
			return slices.Contains(b.Named(), worker) && slices.ContainsFunc(b.Named(), func(id build.ID) bool { return c.killed[id] })
		})
	})
	if may {
		c.killed[worker] = true
	}
	return may
}

// watch returns the longest time for which a build has asked something of a worker whose process had ended.
func (c *churn) watch(until <-chan struct{}) (longest time.Duration) {
	since := map[build.ID]time.Time{} // by assignment
	for {
		select {
		case <-until:
			return longest
		case <-time.After(50 * time.Millisecond):
		}
		still := map[build.ID]time.Time{}
		c.went.Lock()
		c.read(func(st *raftfsm.State) {
			for _, b := range st.Live() {
				for i := range b.Attempts {
					a := &b.Attempts[i]
					if c.gone[a.Worker] && (a.Active() || b.State.Delivering() && int(b.Uploader) == i) {
						first, seen := since[a.Lease(b.ID)]
						if !seen {
							first = time.Now()
						}
						still[a.Lease(b.ID)], longest = first, max(longest, time.Since(first))
					}
				}
			}
		})
		c.went.Unlock()
		since = still
	}
}
