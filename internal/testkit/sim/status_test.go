package sim

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/cluster"
	"gavel/cmd/gavel/commands"
	dialing "gavel/internal/base/dialer"
	"gavel/internal/display"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	genuine "gavel/worker"
)

const (
	// Each kind of pool gets leastMoves moves, and then more until each answer was reached.
	leastMoves, maxMoves = 14, 200
	// mostAiling is how many workers of a pool ail at once. The pools have one worker more than they need.
	mostAiling = 3
	// noticing is how long the farm gets to hear of a move, and beginning how long a build gets to find a builder.
	noticing, beginning = 6 * time.Second, 12 * time.Second
)

// TestStatusSaysWhatBecomesOfABuild lets real workers fall sick, recover, drain, stop and change their stakes, tools and
// profiles, after a switch from rules that take no builds. After each move it compares gavel cluster status with what becomes of a
// real gavel submit.
func TestStatusSaysWhatBecomesOfABuild(t *testing.T) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	seed := longtest.Seed(t)
	inBubble(t, func(t *testing.T, dir string) {
		ctx, cancel := context.WithCancel(context.Background())
		c := &clinic{world: &world{sites: &sites{simulation: &simulation{random: rand.New(rand.NewPCG(seed, 0))}, ctx: ctx}, t: t}, reached: map[string]int{}}
		defer func() {
			cancel()
			c.running.Wait()
			c.close()
		}()
		c.open(dir)
		c.isOutdated()
		c.switchRules()
		c.play()
		c.playImagesOnly()
		for _, name := range slices.Sorted(maps.Keys(c.reached)) {
			t.Logf("%3d × %s", c.reached[name], name)
		}
		for _, finding := range c.farm.history.wrong() {
			t.Error(finding)
		}
	})
}

// clinic is a farm with a private pool, and a pool of each other lane.
type clinic struct {
	*world
	house, market []*patient
	priced        []string // the pools that the market's workers serve
	story         []string
	reached       map[string]int
}

// patient is a real worker, and its sandbox.
type patient struct {
	*worker    // for its name, key and address
	clinic     *clinic
	tools      string
	profile    uint32
	imagesOnly bool
	engineDown atomic.Bool
	halt       func()
	cure       func() // ends what ails it; nil if it is well
}

// Ping answers as a container engine does.
func (p *patient) Ping(context.Context) error {
	if p.engineDown.Load() {
		return errors.New("connection refused")
	}
	return nil
}

// Roots implements sandbox.Runner.
func (p *patient) Roots(context.Context) ([]string, error) {
	if p.imagesOnly {
		return []string{imageOf(usual).Root()}, nil
	}
	return []string{sandbox.HostRoot}, nil
}

// Describe implements sandbox.Runner.
func (p *patient) Describe() sandbox.Description {
	return sandbox.Description{Name: p.tools, InputUID: -1, InputGID: -1, Profiles: []sandbox.Profile{{Number: p.profile}}}
}

// Run implements sandbox.Runner. Every command passes.
func (*patient) Run(context.Context, sandbox.Spec) (sandbox.Result, error) {
	return sandbox.Result{Status: sandbox.Exited, RunNanos: int64(time.Millisecond)}, nil
}

// Close implements sandbox.Runner.
func (*patient) Close() error { return nil }

func (p *patient) boot() {
	c := p.clinic
	config := genuine.Config{
		Name: p.name, Dir: filepath.Join(c.farm.dir, p.name), KeyFile: c.keyOf(p.name), Pool: p.pool, Operator: p.operator, Machine: "machine-" + p.name,
		Stake: genuine.Amount(p.stake), Slots: 2, Sandbox: p.tools, MemoryBytes: memoryOf(usual), LogLevel: "error", Endpoints: []string{c.farm.nodes[0].address()},
	}
	config.Host.Version = "v-of-" + p.name
	if p.pool == poolMarket {
		config.Price = new(genuine.Amount(10_000))
		config.Rate = config.Price
	}
	ctx, cancel := context.WithCancel(c.ctx)
	ended := make(chan struct{})
	p.halt = func() { cancel(); <-ended }
	c.running.Go(func() {
		defer close(ended)
		if err := genuine.Run(ctx, config, genuine.Surroundings{Dial: c.farm.net.dialer(p.host), Runner: p}); err != nil {
			c.find("%s ended by itself: %v", p.name, err)
		}
	})
}

// rebootWith starts the worker again after a change.
func (p *patient) rebootWith(change func()) {
	p.halt()
	change()
	p.boot()
}

func (p *patient) addStake(amount escrow.Credits) {
	own := p.clinic.connect(p.clinic.keyOf(p.name))
	defer own.Close()
	must(own.Do(p.clinic.ctx, build.TypeStake, &build.Stake{Amount: amount}))
}

// ail does one random harm to the worker, and returns its name.
func (p *patient) ail() string {
	c := p.clinic
	// Builds wait for sick, stopped and drained workers. The last four harms are there to get builds refused.
	harms := []string{"sickness", "sickness", "stop", "stop", "drain", "admin's drain", "tools", "profile", "profile", "images only", "images only"}
	if p.pool == poolMarket {
		harms = append(harms, "stake", "stake")
	}
	harm := oneOf(c.random, harms...)
	switch harm {
	case "sickness":
		p.engineDown.Store(true)
		p.cure = func() { p.engineDown.Store(false) }
	case "stop":
		p.halt()
		p.cure = p.boot
	case "drain", "admin's drain":
		key := c.keyOf("admin")
		if harm == "drain" {
			key = c.keyOf(p.name)
		}
		c.mustRun("worker", "drain", p.name, "--detach", "--key", key)
		p.cure = func() { c.mustRun("worker", "drain", p.name, "--undo", "--key", key) }
	case "tools":
		p.rebootWith(func() { p.tools = genuine.SandboxOCI })
		p.cure = func() { p.rebootWith(func() { p.tools = genuine.SandboxNative }) }
	case "profile":
		p.rebootWith(func() { p.profile = 3 })
		p.cure = func() { p.rebootWith(func() { p.profile = 1 }) }
	case "images only":
		p.rebootWith(func() { p.imagesOnly = true })
		p.cure = func() { p.rebootWith(func() { p.imagesOnly = false }) }
	case "stake":
		var free escrow.Credits
		c.farm.nodes[0].machine().Read(func(s *raftfsm.State) {
			a, _ := s.Ledger().Account(p.signer.ID)
			free = a.Stake
		})
		left := oneOf(c.random, 1, escrow.One, 15*escrow.One) // what suffices differs between the lanes
		p.addStake(left - free)
		p.cure = func() { p.addStake(free - left) }
	}
	return harm
}

const olderRules build.Rules = 11

// open founds the farm under the older rules, and starts it.
func (c *clinic) open(dir string) {
	c.farm = must(found(dir, c.random, 1, 7, 4, 1, func(g *raftfsm.Genesis) { g.Rules = olderRules }))
	c.own = writeFarmDir(c.farm)
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_CACHE_HOME", "TMPDIR"} {
		must(0, os.Setenv(name, c.newDir()))
	}
	must(0, os.Setenv(farmdir.FarmVariable, c.own))
	must(0, os.Unsetenv("GAVEL_KEY"))
	c.farm.nodes[0].config.LogLevel = "error"
	c.farm.nodes[0].start()
	must(0, c.ready())
	for _, w := range c.farm.workers {
		p := &patient{worker: w, clinic: c, tools: genuine.SandboxNative, profile: 1}
		p.boot()
		if w.pool == poolHouse {
			c.house = append(c.house, p)
		} else {
			c.market = append(c.market, p)
		}
	}
	c.await("the workers to register", func(s *raftfsm.State) bool { return len(s.Workers()) == len(c.farm.workers) })
	c.priced = []string{poolMarket, poolRate, "batch", "lease", "lottery"}
	c.asAdmin("pool", "create", "batch", "--lane", "batch", "--shares", poolMarket, "--epoch", "2s")
	c.asAdmin("pool", "create", "lease", "--lane", "lease", "--shares", poolMarket)
	c.asAdmin("pool", "create", "lottery", "--lane", "lottery", "--shares", poolMarket)
	c.mustRun("ticket", "buy", "300", "--pool", "lottery", "--key", c.keyOf("requester-1"))
}

// isOutdated checks that no pool builds under the older rules, and that the status and the refusals name the cure.
func (c *clinic) isOutdated() {
	const cure = "gavel cluster rules newest"
	time.Sleep(noticing)
	for _, pool := range append([]string{poolHouse}, c.priced...) {
		_, refusal := c.tryBuild([]string{"--pool", pool})
		if a := c.compare(pool); a.CanBuild != display.AbilityNo || !strings.Contains(a.Says, cure) || !strings.Contains(refusal, cure) {
			c.t.Errorf("under older rules the status says %q, and gavel submit %q", a.Says, refusal)
		}
	}
	if said := c.gavel("cluster", "status", "--check", "--key", c.keyOf("admin")); said.passes || !strings.Contains(said.text, cure) {
		c.t.Errorf("gavel cluster status --check under older rules:\n%s", said.text)
	}
}

// play makes moves, and compares after each.
func (c *clinic) play() {
	for _, ward := range []struct {
		kind     string
		patients []*patient
		pools    []string
	}{{"private", c.house, []string{poolHouse}}, {"priced", c.market, c.priced}} {
		cell := func(answer string) string { return fmt.Sprintf("%s pool: %s", ward.kind, answer) }
		missing := func(answer string) bool { return c.reached[cell(answer)] == 0 }
		for moves := 0; moves < leastMoves || slices.ContainsFunc([]string{display.AbilityYes, display.Waits, display.AbilityNo}, missing); moves++ {
			if moves == maxMoves {
				c.t.Fatalf("%d moves have not reached each answer: %v", moves, c.reached)
			}
			if moves > 0 { // the first comparison sees what the switch of rules has left
				c.move(ward.patients)
			}
			time.Sleep(noticing)
			c.reached[cell(c.compare(ward.pools[moves%len(ward.pools)]).CanBuild)]++
		}
	}
}

// switchRules switches to the newest rules. The admin must first see the release of each worker.
func (c *clinic) switchRules() {
	said := c.mustRun("cluster", "rules", "newest", "--key", c.keyOf("admin"))
	for _, w := range c.farm.workers {
		if !strings.Contains(said.text, fmt.Sprintf("Workers of release v-of-%s: %[1]s\n", w.name)) {
			c.t.Errorf("the switch of rules names no release for %s:\n%s", w.name, said.text)
		}
	}
	c.story = append(c.story, "the switch of rules")
}

// move cures a worker, or lets one ail. The more of them ail, the likelier is a cure.
func (c *clinic) move(patients []*patient) {
	well := func(p *patient) bool { return p.cure == nil }
	ailing := slices.DeleteFunc(slices.Clone(patients), well)
	if len(ailing) == mostAiling || c.random.IntN(mostAiling+1) < len(ailing) {
		p := oneOf(c.random, ailing...)
		p.recover()
		c.story = append(c.story, p.name+" is well")
		return
	}
	p := oneOf(c.random, slices.DeleteFunc(slices.Clone(patients), func(p *patient) bool { return !well(p) })...)
	harm := p.ail()
	c.story = append(c.story, p.name+": "+harm)
	c.reached["move: "+harm]++
}

func (p *patient) recover() {
	if p.cure != nil {
		p.cure()
		p.cure = nil
	}
}

// playImagesOnly leaves the private pool only workers that run images, and then closes another pool.
func (c *clinic) playImagesOnly() {
	admin := c.connect(c.keyOf("admin"))
	defer admin.Close()
	must(admin.PutImage(c.ctx, "tools", "", imageOf(usual)))
	for _, p := range c.house {
		p.recover()
		time.Sleep(time.Second)
		p.rebootWith(func() { p.imagesOnly = true })
	}
	c.asAdmin("pool", "set", poolSecond, "--close")
	time.Sleep(noticing)
	if a := c.compare(poolHouse); !slices.Equal(a.Needs, []string{display.NeedsImage}) {
		c.t.Errorf("of a pool that runs only images, status says %+v", a)
	}
	if a := c.compare(poolSecond); a.CanBuild != display.Closed {
		c.t.Errorf("of a closed pool, status says %+v", a)
	}
}

// compare asks status about a pool, submits a build there, and fails the test if the two disagree.
func (c *clinic) compare(pool string) display.Ability {
	asked := c.gavel("cluster", "status", "--json", "--can-build", pool, "--key", c.keyOf("requester-1"))
	var report cluster.ClusterReport
	if err := json.Unmarshal(asked.stdout, &report); err != nil {
		c.t.Fatalf("%v\n%s", err, asked.text)
	}
	a := report.Pools[slices.IndexFunc(report.Pools, func(a display.Ability) bool { return a.Pool == pool })]
	flags := []string{"--pool", pool}
	if slices.Contains(a.Needs, display.NeedsImage) {
		flags = append(flags, "--image", "tools")
	}
	became, text := c.tryBuild(flags)
	want := a.CanBuild
	if want == display.Closed {
		want = display.AbilityNo
	}
	if became != want || asked.passes != (became == display.AbilityYes) {
		c.t.Fatalf("status says %q, and --can-build passes: %t. The build shows %q:\n%s\nafter: %s", a.Says, asked.passes, became, text, strings.Join(c.story, "; "))
	}
	return a
}

// tryBuild submits a build, and returns the answer that status should have given. The build has ended afterwards.
func (c *clinic) tryBuild(flags []string) (answer, text string) {
	c.submitted++
	dir, key := c.newDir(), c.keyOf("requester-1")
	// The command tries again for minutes if the farm refuses and some workers are stopped.
	ctx, cancel := context.WithTimeout(dialing.With(c.ctx, c.farm.net.dialer(usersHost)), 3*time.Second)
	defer cancel()
	var stdout, stderr bytes.Buffer
	status := commands.Run(ctx, slices.Concat([]string{"submit", "--detach", "--key", key}, flags, []string{dir, "--", fmt.Sprint("test-", c.submitted)}), &stdout, &stderr)
	text = stdout.String() + stderr.String()
	if status != client.ExitDone {
		return display.AbilityNo, text
	}
	id := strings.TrimSpace(stdout.String())
	hasBuilder := func() (has bool) {
		c.farm.nodes[0].machine().Read(func(s *raftfsm.State) {
			b, ok := s.Build(build.ID(must(hex.DecodeString(id))))
			has = ok && b.Builder() != nil
		})
		return has
	}
	answer = display.AbilityYes
	for until := time.Now().Add(beginning); !hasBuilder(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(until) {
			answer, text = display.Waits, text+c.gavel("status", id, "--key", key).text
			c.mustRun("cancel", id, "--key", key)
			break
		}
	}
	c.await("the build to end", func(s *raftfsm.State) bool { return len(s.Live()) == 0 })
	return answer, text
}
