package sim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc/metadata"

	"gavel/api/seal"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// The load of one account. It sends a burst of actions at a time, as Bazel does, however long the farm takes.
const (
	workersEach  = 10
	burstActions = 100
	burstEvery   = 20 * time.Second
	// aloneTakes is too long for a shift.
	aloneTakes = 3 * time.Second
	// lastAnswers is how long the last actions may take for their answers.
	lastAnswers = time.Minute
)

// LoadOptions say how large a farm is, and for how long it works.
type LoadOptions struct {
	Seed     uint64
	Dir      string
	Accounts int           // each brings 10 workers, and 5 actions a second
	Alone    int           // of 100 actions, how many are single builds; the others share shifts
	For      time.Duration // rounded up to whole bursts
	Sampled  func(Sample)  // is told of each sample when it is taken
}

// Counts are sums since the farm was founded.
type Counts struct {
	Actions, Builds, Entries, Commands        int
	EntryBytes, TranscriptBytes, NetworkBytes int
	Processor                                 time.Duration // of the whole process: coordinators, models and network
}

func (c *Counts) add(a raftfsm.Applied) {
	c.Entries, c.Commands, c.EntryBytes = c.Entries+1, c.Commands+len(a.Outcomes), c.EntryBytes+len(a.Record)
	for _, t := range a.Transcripts {
		c.Builds, c.TranscriptBytes = c.Builds+1, c.TranscriptBytes+len(t.Bytes)
	}
}

// Sample is the farm at one moment.
type Sample struct {
	Counts
	At         time.Duration // since the load began
	HeapBytes  uint64        // that are in use, in the whole process
	Goroutines int
}

// LoadReport is what came of a load.
type LoadReport struct {
	Findings      []string
	Samples       []Sample      // before the load, and after each round of bursts
	End           Counts        // when all builds have settled
	Slowest       time.Duration // from an action to its answer
	SnapshotBytes int           // at the end
	// DiskBytes and Inodes are what the load has added to one coordinator's directory and store, Raft's files aside.
	DiskBytes, Inodes int
}

// load is a private pool whose accounts send actions to the coordinators with tokens.
type load struct {
	*simulation
	sampling time.Duration // processor time that samples took

	slowest time.Duration // guarded by history.mu
}

// Load runs a farm without faults under a steady load. It must be called in a bubble of testing/synctest.
func Load(o LoadOptions) (*LoadReport, error) {
	s := &simulation{Options: Options{Seed: o.Seed, Dir: o.Dir}, random: rand.New(rand.NewPCG(o.Seed, 0))}
	var err error
	if s.farm, err = found(o.Dir, s.random, 3, 0, o.Accounts*workersEach, o.Accounts); err != nil {
		return nil, fmt.Errorf("founding the simulated farm: %w", err)
	}
	s.farm.history.counts = new(Counts)
	for _, n := range s.farm.nodes {
		n.config.LocalEarly = true
		as("coordinator", n.start)
	}
	for _, w := range s.farm.workers {
		w.reliable, w.tidy = true, true
		as("worker", w.start)
	}
	defer s.close()
	r := new(LoadReport)
	err = (&load{simulation: s}).run(o, r)
	r.Findings = s.farm.history.wrong()
	return r, err
}

// as labels the goroutines that start starts, so that a profile tells the parts of the process apart.
func as(part string, start func()) {
	pprof.Do(context.Background(), pprof.Labels("part", part), func(context.Context) { start() })
}

func (l *load) run(o LoadOptions, r *LoadReport) error {
	rounds := (o.For + burstEvery - 1) / burstEvery
	if err := errors.Join(l.ready(), l.manned()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), rounds*burstEvery+2*lastAnswers)
	defer cancel()
	var accounts []*account
	var all sync.WaitGroup
	for i := range o.Accounts {
		a, err := l.open(ctx, i)
		if err != nil {
			return fmt.Errorf("opening the token of account %d: %w", i+1, err)
		}
		defer a.conn.Close()
		accounts = append(accounts, a)
	}
	for _, a := range accounts { // a front end builds the first action of a kind alone
		all.Go(func() { l.want(ctx, a, a.action(false, "first")) })
	}
	all.Wait()
	l.awaitVerdicts()
	bytesBefore, inodesBefore := l.onDisk()
	began := time.Now()
	r.Samples = append(r.Samples, l.sample(began, o.Sampled))
	for round := range rounds {
		for i, a := range accounts {
			for n := range burstActions {
				c := a.action(n < o.Alone, fmt.Sprint(int(round), "-", n))
				as("client", func() { all.Go(func() { l.want(ctx, a, c) }) })
			}
			time.Sleep(time.Until(began.Add(round*burstEvery + burstEvery*time.Duration(i+1)/time.Duration(len(accounts)))))
		}
		r.Samples = append(r.Samples, l.sample(began, o.Sampled))
	}
	all.Wait()
	l.awaitVerdicts()
	r.End, r.Slowest = l.counted(), l.slowest
	_, snapshot := l.farm.nodes[0].machine().Snapshot()
	r.SnapshotBytes = len(snapshot)
	bytes, inodes := l.onDisk()
	r.DiskBytes, r.Inodes = bytes-bytesBefore, inodes-inodesBefore
	return l.audit()
}

// onDisk counts the blocks and inodes of one coordinator and its store, once the log has caught up.
func (l *load) onDisk() (bytes, inodes int) {
	time.Sleep(15 * time.Second)
	n := l.farm.nodes[0]
	_ = filepath.WalkDir(n.dir(n.lives), func(path string, _ fs.DirEntry, _ error) error { // a file that has just gone does not count
		if filepath.Base(path) == "raft" {
			return filepath.SkipDir
		}
		if s := new(syscall.Stat_t); syscall.Lstat(path, s) == nil {
			bytes, inodes = bytes+int(s.Blocks)*512, inodes+1
		}
		return nil
	})
	return bytes, inodes
}

// manned waits until all workers have registered.
func (l *load) manned() error {
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); time.Sleep(100 * time.Millisecond) {
		n := 0
		l.farm.nodes[0].machine().Read(func(st *raftfsm.State) { n = len(st.Workers()) })
		if n == len(l.farm.workers) {
			return nil
		}
	}
	return errors.New("not all workers have registered after a minute")
}

// account is a client with a token.
type account struct {
	*remote
	token tokens.Token
}

// open makes the token of the i-th account, and connects to one of the coordinators. Two of five accounts take
// answers before the verdict.
func (l *load) open(ctx context.Context, i int) (*account, error) {
	host, owner := fmt.Sprintf("10.%d.5.%d", i/250, i%250+1), l.farm.buyers[i]
	c, err := l.farm.dial(ctx, host, owner, i)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	logKey, err := seal.GenerateKey()
	if err != nil {
		return nil, err
	}
	var request [16]byte // the account's only one
	m := &build.OpenOrder{Order: build.StandingOrder{Pool: poolHouse, Validators: 2, SamplePPM: draw.PPM, Early: i%5 < 2}, LifeMillis: build.MaxOrderMillis}
	a := &account{token: tokens.New(build.OrderID(c.Cluster(), owner.ID, request), logKey, 0, &m.Order)}
	if _, err := c.DoAs(ctx, request, build.TypeOpenOrder, m); err != nil {
		return nil, err
	}
	server := net.JoinHostPort(l.farm.nodes[i%len(l.farm.nodes)].host, grpcPort)
	a.remote, err = l.farm.newRemote(host, server, rand.New(rand.NewPCG(l.random.Uint64(), 8)))
	return a, err
}

// action makes up an action that there was never before.
func (a *account) action(alone bool, name string) command {
	c := command{program: "cc", name: a.host + "-" + name, takes: time.Duration(1+a.random.IntN(20)) * time.Millisecond, prints: 1 + a.random.IntN(200)}
	if alone {
		c.program, c.takes = "ld", aloneTakes
	}
	return c
}

// want has an action executed, checks the answer, and counts it.
func (l *load) want(ctx context.Context, a *account, c command) {
	ctx, began := metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+a.token.String()), time.Now()
	d, err := a.upload(ctx, c)
	if err == nil {
		err = a.ask(ctx, c, d)
	}
	h := l.farm.history
	if err != nil {
		h.find("the client of %v is told: %v", c, err)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.counts.Actions++
	l.slowest = max(l.slowest, time.Since(began))
}

func (l *load) counted() Counts {
	h := l.farm.history
	h.mu.Lock()
	defer h.mu.Unlock()
	c := *h.counts
	c.NetworkBytes, c.Processor = int(l.farm.net.written.Load()), processorTime()-l.sampling
	return c
}

func (l *load) sample(began time.Time, tell func(Sample)) Sample {
	s, before := Sample{Counts: l.counted(), At: time.Since(began), Goroutines: runtime.NumGoroutine()}, processorTime()
	runtime.GC()
	runtime.GC() // the first leaves what sync.Pools have
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	s.HeapBytes = m.HeapAlloc
	l.sampling += processorTime() - before
	tell(s)
	return s
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for other arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
