package sim

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	genuine "gavel/worker"
)

var weekRules = flag.Uint("week-rules", uint(build.NewestRules), "the rules of the unequal week's farm")

// fleetProcessors are the sizes of the unequal machines. A pool with prices needs six of its nine machines for a size.
// So it takes builds of up to maxProcessors, also while one machine is drained.
var fleetProcessors = []int{1, 2, 8, 8, 8, 16, 16, 32, 64}

const (
	maxProcessors = 8
	// spread is the factor between the slowest and the fastest machine, and between the lowest and the highest rate.
	spread                    = 3
	lowestRate escrow.Credits = 6_000
	// fleetStake is enough for a burst of the largest builds.
	fleetStake = 500_000 * escrow.One
	// forgivenWait is how long a run that is paid by time may wait for processors before that counts against its time limit. It
	// is the worker's maxLost.
	forgivenWait = 30 * time.Second
)

// hardware is what a machine has, and what its owner charges.
type hardware struct {
	processors, slots int
	memoryBytes       int64
	speed             float64 // 1 on the slowest machine
	rate              escrow.Credits
	stake             escrow.Credits // 0 for fleetStake
	trouble           trouble
}

// newFleet gives the machines their speeds and rates, in two random orders.
func newFleet(random *rand.Rand) (fleet []hardware) {
	n := len(fleetProcessors)
	factor := func(rank int) float64 { return math.Pow(spread, float64(rank)/float64(n-1)) }
	speeds := random.Perm(n)
	rates := random.Perm(n)
	for i, processors := range fleetProcessors {
		fleet = append(fleet, hardware{
			processors: processors, slots: min(processors, 4), memoryBytes: int64(max(2, processors)) << 31,
			speed: factor(speeds[i]), rate: escrow.Credits(float64(lowestRate) * factor(rates[i])),
		})
	}
	return fleet
}

// usable returns how many of a command's processors the machine has.
func (h hardware) usable(processors int) int { return min(processors, h.processors) }

// pace returns how much of a command's work the machine does in a second, in seconds. demand is the sum of the usable
// processors of all its commands. They share the machine in proportion if that sum is too high.
func (h hardware) pace(processors, demand int) float64 {
	return h.speed * float64(h.usable(processors)) / float64(processors) * min(1, float64(h.processors)/float64(demand))
}

// chore is a command, with the size that it declares and really uses.
type chore struct {
	name        string
	processors  int
	memoryBytes int64         // 0 for the default limit
	work        time.Duration // its time on the slowest machine, with all its processors
	sources     string        // a directory of inputs, or "" for none
}

func (c chore) String() string {
	return fmt.Sprintf("%s (%v on %d processors, with %d GiB)", c.name, c.work, c.processors, c.memoryLimit()>>30)
}

// usualTime is the time on a machine of middle speed.
func (c chore) usualTime() time.Duration { return time.Duration(float64(c.work) / math.Sqrt(spread)) }

// seller is a real worker, and a sandbox in which commands take simulated time.
type seller struct {
	*worker // for its name, key and address
	hardware
	noise func() float64 // returns a factor for the work of one run
	// Closing leave stops the worker's process after its builds. ended is closed when the process has ended.
	leave, ended chan struct{}
	lateBy       atomic.Int64 // the nanoseconds that each of its answers to an auction is delayed

	mu      sync.Mutex     // guards what follows
	demand  int            // see pace
	changed chan struct{}  // is closed and replaced when demand changes
	cost    escrow.Credits // of all runs, at the seller's rate
}

func (s *seller) statedCost() escrow.Credits {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cost
}

// Roots implements sandbox.Runner.
func (*seller) Roots(context.Context) ([]string, error) { return []string{sandbox.HostRoot}, nil }

// Describe implements sandbox.Runner.
func (*seller) Describe() sandbox.Description {
	return sandbox.Description{Name: genuine.SandboxNative, InputUID: -1, InputGID: -1, Profiles: []sandbox.Profile{{Number: 1}}}
}

// Close implements sandbox.Runner.
func (*seller) Close() error { return nil }

// workFile names an input that states a command's work, in place of its argument.
const workFile = "work"

// Run implements sandbox.Runner. The output depends only on the command.
func (s *seller) Run(ctx context.Context, spec sandbox.Spec) (sandbox.Result, error) {
	stated, _ := os.ReadFile(filepath.Join(spec.InputDir, workFile)) // most commands have none
	work, err := time.ParseDuration(cmp.Or(string(stated), spec.Argv[1]))
	if err != nil {
		return sandbox.Result{}, err
	}
	if spec.Limits.MemoryBytes > s.memoryBytes {
		return sandbox.Result{Status: sandbox.OOM, RunNanos: int64(time.Millisecond)}, nil
	}
	result, err := s.compute(ctx, work.Seconds()*s.noise(), spec.Limits)
	if err != nil || result.Status != sandbox.Exited {
		return result, err
	}
	return result, os.WriteFile(filepath.Join(spec.OutputDir, spec.Outputs[0]), []byte(strings.Join(spec.Argv, " ")), 0o644)
}

// compute waits until some seconds of work are done, or until the time limit. The seller's cost is that of the
// core-seconds that the command got: commands that share a processor do not make it cost twice.
//
// In a pool that pays by time, a worker reads from /proc how long a command has waited for processors, and does not count that time.
// No process exists here, so compute takes the time off itself.
func (s *seller) compute(ctx context.Context, work float64, limits sandbox.Limits) (sandbox.Result, error) {
	processors := int(max(1, limits.CPUMillis/1000))
	s.addDemand(s.usable(processors))
	defer s.addDemand(-s.usable(processors))
	began := time.Now()
	done := 0.0
	alone := func() time.Duration { return inSeconds(done / s.pace(processors, s.usable(processors))) }
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cost += s.costOf(s.usable(processors), alone())
	}()
	for ctx.Err() == nil {
		ran := time.Since(began)
		var waited time.Duration
		if limits.QuotaMillis > 0 {
			waited = max(0, ran-alone())
		}
		s.mu.Lock()
		pace := s.pace(processors, s.demand)
		changed := s.changed
		s.mu.Unlock()
		needed := inSeconds((work - done) / pace)
		allowed := limits.Timeout() + min(waited, forgivenWait) - ran
		if needed < time.Millisecond {
			return sandbox.Result{Status: sandbox.Exited, RunNanos: int64(ran - waited)}, nil
		}
		if allowed < time.Millisecond {
			return sandbox.Result{Status: sandbox.Timeout, RunNanos: int64(ran - waited)}, nil
		}
		select {
		case <-time.After(min(needed, allowed)):
		case <-changed:
		case <-ctx.Done():
		}
		done += pace * (time.Since(began) - ran).Seconds()
	}
	return sandbox.Result{}, ctx.Err()
}

func inSeconds(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func (s *seller) addDemand(processors int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.demand += processors
	close(s.changed)
	s.changed = make(chan struct{})
}

// resized states a simulated machine's processors, where the worker states those of the test's machine. It also delays
// the bids of a late seller.
type resized struct {
	genuine.Farm
	seller *seller
}

// Do implements worker.Farm.
func (r resized) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if m, ok := payload.(*build.Register); ok && m.Sandbox.Room.CPUMillis > 0 {
		own := *m
		own.Sandbox.Room.CPUMillis = uint32(1000 * r.seller.processors)
		payload = &own
	}
	answers := []build.Type{build.TypeBid, build.TypePass, build.TypeReveal, build.TypeJoint}
	if late := time.Duration(r.seller.lateBy.Load()); late > 0 && slices.Contains(answers, kind) && !retry.Pause(ctx, late) {
		return nil, ctx.Err()
	}
	return r.Farm.Do(ctx, kind, payload)
}

// unequalFarm has one coordinator, and honest workers that differ.
type unequalFarm struct {
	*world
	sellers []*seller
	buyers  []*client.Farm
	sources string // an empty directory
}

// inUnequalFarm calls use with a farm whose machines serve a pool, and then checks the farm's books. It must be called in
// a bubble, in a process of its own. amend changes the genesis.
func inUnequalFarm(t *testing.T, dir, pool string, fleet []hardware, noise func() float64, use func(*unequalFarm), amend ...func(*raftfsm.Genesis)) {
	ctx, cancel := context.WithCancel(context.Background())
	// This source only gives the network its delays. The caller's seed chooses the rest.
	f := &unequalFarm{world: &world{sites: &sites{simulation: &simulation{random: rand.New(rand.NewPCG(1, 0))}, ctx: ctx}, pool: pool, t: t}}
	f.open(dir, fleet, amend)
	defer func() {
		cancel()
		f.running.Wait()
		f.close()
	}()
	for i, w := range f.farm.workers {
		s := &seller{worker: w, hardware: fleet[i], noise: noise, changed: make(chan struct{})}
		f.sellers = append(f.sellers, s)
		f.boot(s)
	}
	f.await("the workers to state their sizes", func(state *raftfsm.State) bool {
		return !slices.ContainsFunc(f.sellers, func(s *seller) bool {
			room := state.Sandbox(s.signer.ID).Room
			return room.MemoryBytes != uint64(s.memoryBytes) || room.CPUMillis != uint32(1000*s.processors)
		})
	})
	time.Sleep(30 * time.Second) // for the standing rates
	for i := range f.farm.buyers {
		buyer := f.connect(f.keyOf(fmt.Sprint("requester-", i+1)))
		defer buyer.Close()
		f.buyers = append(f.buyers, buyer)
	}
	use(f)
	f.farm.history.same(f.farm.nodes)
	for _, finding := range f.farm.history.wrong() {
		t.Error(finding)
	}
}

// open founds the farm, and starts its coordinator.
func (f *unequalFarm) open(dir string, fleet []hardware, amend []func(*raftfsm.Genesis)) {
	workers := len(fleet)
	market := workers
	if f.pool == poolHouse {
		market = 0
	}
	f.farm = must(found(dir, f.random, 1, market, workers-market, 3, func(g *raftfsm.Genesis) {
		g.Params.LeaseMillis = 600_000 // heartbeats would take most of the test's processor time
		if slices.ContainsFunc(fleet, func(h hardware) bool { return h.trouble != "" }) {
			g.Params.LeaseMillis = troubledLease.Milliseconds()
		}
		g.Params.MillisPerMB = build.SlowLineMillisPerMB
		g.Rules = build.Rules(*weekRules)
		for _, change := range amend {
			change(g)
		}
	}))
	f.own = writeFarmDir(f.farm)
	f.sources = f.newDir()
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_CACHE_HOME", "TMPDIR"} {
		must(0, os.Setenv(name, f.newDir()))
	}
	must(0, os.Setenv(farmdir.FarmVariable, f.own))
	must(0, os.Unsetenv("GAVEL_KEY"))
	n := f.farm.nodes[0]
	n.config.LogLevel = "error"
	n.start()
	must(0, f.ready())
}

func (f *unequalFarm) boot(s *seller) {
	c := genuine.Config{
		Name: s.name, Dir: filepath.Join(f.farm.dir, s.name), KeyFile: f.keyOf(s.name), Pool: s.pool, Operator: s.operator, Machine: "machine-" + s.name,
		Slots: s.hardware.slots, MemoryBytes: s.memoryBytes, LogLevel: "error", Endpoints: []string{f.farm.nodes[0].address()},
		ExtraSeats:  new(0),     // an extra slot depends on the free memory of the test's machine
		RefillStake: new(false), // so that the stake shows each loss
	}
	if f.pool != poolHouse {
		c.Stake = genuine.Amount(cmp.Or(s.hardware.stake, fleetStake))
		c.Rate = new(genuine.Amount(s.rate))
	}
	leave, ended := make(chan struct{}), make(chan struct{})
	s.leave, s.ended = leave, ended
	c.Host.Leave = leave
	c.GraceSeconds = new(3600) // as gavel down, it waits for its builds
	resize := func(p *genuine.Parts) error {
		p.Farm = resized{p.Farm, s}
		return nil
	}
	f.running.Go(func() {
		defer close(ended)
		if err := genuine.Run(f.ctx, c, genuine.Surroundings{Dial: f.farm.net.dialer(s.host), Runner: s, Replace: resize}); err != nil {
			f.find("%s ended by itself: %v", s.name, err)
		}
	})
}

// machineOf returns the index of a worker in f.sellers.
func (f *unequalFarm) machineOf(worker build.ID) int {
	return slices.IndexFunc(f.sellers, func(s *seller) bool { return s.signer.ID == worker })
}

// order returns the order of a user who raises the default time limit for a long command. Under rules with flat
// prices she raises the maximum price too.
func (f *unequalFarm) order(c chore) *client.Order {
	o := must(client.NewOrder(cmp.Or(c.sources, f.sources), []string{c.name, c.work.String()}, "out"))
	o.Pool = f.pool
	o.Action.TimeoutMillis = max(client.DefaultTimeout, 3*c.work).Milliseconds()
	o.Action.Limits.MemoryBytes = c.memoryBytes
	if c.processors > 1 {
		o.Action.Limits.CPUMillis = int64(1000 * c.processors)
	}
	if f.pool == poolMarket && !f.farm.genesis.Rules.Has(build.RuleSpotPaysByTime) {
		o.MaxPrice = new(max(client.DefaultMaxPrice, spread*lowestRate*escrow.Credits(c.processors)*escrow.Credits(1+c.work/time.Second)))
	}
	return o
}

// follow waits until a build has settled, and returns it. If its pool has stopped it, the list goes on with the builds
// that gavel submit sends in its place.
func (f *unequalFarm) follow(buyer *client.Farm, id build.ID) (settled []*gavelv1.Build) {
	note := func(b *gavelv1.Build) { settled = withSettled(settled, b) }
	ctx, cancel := context.WithTimeout(f.ctx, 24*time.Hour)
	defer cancel()
	for b, err := range buyer.WatchBuild(ctx, id) { // Finish would ask for the leader every three seconds
		note(must(b, err))
	}
	if settled[0].Status == buildsize.Stopped {
		must(buyer.Finish(ctx, id, note))
	}
	return settled
}

// withSettled adds b to the tries of an order, if it has settled and is not their last already.
func withSettled(tries []*gavelv1.Build, b *gavelv1.Build) []*gavelv1.Build {
	if b.State == build.Settled.String() && (len(tries) == 0 || !slices.Equal(tries[len(tries)-1].Id, b.Id)) {
		return append(tries, b)
	}
	return tries
}

func (f *unequalFarm) read(use func(*raftfsm.State)) { f.farm.nodes[0].machine().Read(use) }

// succeeded reports whether a settled build has given its user a confirmed output.
func succeeded(b *gavelv1.Build) bool {
	confirmed := b.Verdict == build.Agreed.String() || b.Verdict == build.Judged.String()
	return confirmed && b.Delivered && b.Status == build.StatusExited.String()
}

// newChores returns commands in a random order. Their times rise by equal factors from a second to the longest.
func newChores(random *rand.Rand, prefix string, n int, longest time.Duration) (chores []chore) {
	for i, rank := range random.Perm(n) {
		chores = append(chores, chore{
			name:        fmt.Sprintf("%s-%d", prefix, i+1),
			processors:  oneOf(random, 1, 1, 2, 4, maxProcessors),
			memoryBytes: oneOf[int64](random, 0, 0, 0, 6<<30, 12<<30),
			work:        inSeconds(math.Pow(longest.Seconds(), float64(rank)/float64(n-1))).Round(time.Millisecond),
		})
	}
	return chores
}
