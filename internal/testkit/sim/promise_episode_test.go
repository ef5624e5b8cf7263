package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	genuine "gavel/worker"
)

// episode is one lie, told to a new account with its own order and habits.
type episode struct {
	*world
	number int
	lie    lie
	// sharp has the episode take the habits that leave a checker the least room: every checker must pass its honest
	// build, and no other fault hides its lie.
	sharp    bool
	plot     *plot
	rank     int  // that a claim narrows the draw to
	narrowed bool // the farm has taken the profile of that rank, or the class of that rank is its largest
	order    build.StandingOrder
	key      string   // of the account that asks the checkers
	keys     []string // that, and a colleague's
	ids      []string // that the user gives to the gate

	// culprit is the command that the farm cannot confirm, if the lie is about one.
	culprit *rule
	story   []string
}

func (e *episode) String() string {
	return fmt.Sprintf("episode %d (%s: %s)", e.number, e.lie, strings.Join(e.story, ", "))
}

// maybe decides on a habit that one in n episodes has, and notes it.
func (e *episode) maybe(n int, habit string) bool {
	has := e.random.IntN(n) == 0
	if has {
		e.story = append(e.story, habit)
	}
	return has
}

// narrowing are the lies by which the liars try to be the only ones that can be drawn.
var narrowing = []lie{claimClass, claimProfile, claimSize, claimCPUs, hideSize, claimImage, giveUp, sicken}

// openings has, for each shape of farm with a deck, the lies that come first. A short run tells only these, so together
// they have every lie of the decks.
var openings = [shapeRing][]lie{
	{claimClass, noLie, claimSize, claimImage, claimProfile, giveUp, passTest, sicken, claimCPUs, hideSize},
	{passTest, replay, noLie, localRun, upload, forgeOnce},
	{noLie, forgeAlways, backDown, warmCache, localRun},
	{noLie, replay, borrow, dated, readAll, passTest},
}

// deck returns the lies that can be told in the farm now, and how many of them are its opening.
func (w *world) deck() (deck []lie, opening int) {
	all := []lie{noLie, localRun, upload, dated, warmCache}
	if len(w.liars) > 0 {
		all = slices.Concat(all, forging, []lie{claimClass})
	}
	if len(w.liars) > 1 {
		all = append(all, claimProfile, claimSize, claimCPUs, hideSize, claimImage, giveUp, sicken)
	}
	deck = slices.DeleteFunc(slices.Clone(openings[w.shape]), func(l lie) bool { return !slices.Contains(all, l) })
	rest := slices.DeleteFunc(all, func(l lie) bool { return slices.Contains(deck, l) })
	w.random.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	return append(deck, rest...), len(deck)
}

// playAll plays the episodes of a seed, until one has a finding.
func (w *world) playAll() {
	switch w.shape {
	case shapeRing:
		w.playRing()
	case shapePersistent:
		w.playScenes(slices.Concat(hidings, swaps))
		w.playWeakerBuilds()
		w.playPersistent(*promiseSteps)
	default:
		w.playDeck()
	}
}

func (w *world) playDeck() {
	w.damageLog()
	if w.lane != build.LaneHouse && w.workers >= sceneOperators { // each machine has its own operator
		w.playScene(honestJobs)
	}
	var told []lie
	play := func(lies ...lie) {
		for _, l := range lies {
			if len(w.farm.history.wrong()) == 0 {
				told = append(told, w.play(l)...)
			}
		}
	}
	deck, opening := w.deck()
	if testing.Short() || w.coordinators > 1 { // each episode takes twice the time with three
		deck = deck[:opening]
	}
	play(deck...)
	if len(w.farm.history.wrong()) == 0 {
		w.auditLog(told)
	}
	if len(w.farm.history.wrong()) == 0 && (!testing.Short() || w.shape == shapeShipping) {
		w.playShipping()
	}
}

// play plays one episode, and returns the lie once for each time that it left a trace in the farm's log.
func (w *world) play(l lie) (told []lie) {
	w.episodes++
	e := &episode{world: w, number: w.episodes, lie: l, sharp: !w.played[l] && (l == noLie || w.shape == 1)}
	w.played[l] = true
	e.chooseOrder()
	defer e.prepareWorkers()()
	parts := []func(){e.playBazel}
	switch l {
	case warmCache:
		parts = []func(){e.playSubmit, e.playSubmit}
	case noLie:
		parts = append(parts, e.playSubmit, e.playRelease)
	case passTest, localRun, upload, dated:
	default:
		parts = append(parts, e.playRelease)
	}
	if !testing.Short() && l != claimClass && slices.Contains(narrowing, l) { // fewer farms have these lies
		parts = append(parts, e.playRelease)
	}
	for _, part := range parts {
		e.plot = &plot{lie: l, older: map[string]string{}, backsDown: l == backDown || l == passTest && e.maybe(2, "backs down")}
		w.ledger.change(func() { w.ledger.now = e.plot })
		part()
		e.act(false)
		if e.counts() {
			w.ledger.change(func() { told = append(told, slices.Repeat([]lie{l}, max(1, e.plot.told))...) })
		}
		e.settle()
		w.pardon()
		w.t.Logf("%v: told %t, at %s", e, e.wasTold(), time.Now().Format(time.TimeOnly))
	}
	return told
}

// settle waits until no build is under way. Without a hurry, rebuilds would wait until the real machine is idle.
func (e *episode) settle() {
	if e.direct && e.order.Early {
		time.Sleep(1500 * time.Millisecond) // direct answers become a build within a second
	}
	for until := time.Now().Add(maxWait); ; time.Sleep(500 * time.Millisecond) {
		var live []string
		e.farm.nodes[0].machine().Read(func(s *raftfsm.State) {
			for _, b := range s.Live() {
				live = append(live, fmt.Sprintf("%x is %v", b.ID[:4], b.State))
			}
		})
		if len(live) == 0 {
			return
		}
		if time.Now().After(until) {
			panic(fmt.Sprintf("%v: builds have not ended after %v: %v", e, maxWait, live))
		}
		for _, key := range e.keys {
			farm := e.connect(key)
			must(farm.Do(e.ctx, build.TypeHurry, &build.Hurry{}))
			must(0, farm.Close())
		}
	}
}

func (e *episode) act(active bool) { e.ledger.change(func() { e.plot.active = active }) }

func (e *episode) wasTold() (told bool) {
	e.ledger.change(func() { told = e.plot.told > 0 })
	return told
}

func (e *episode) chooseOrder() {
	e.order = build.StandingOrder{Pool: e.pool, Validators: 2, SamplePPM: draw.PPM}
	narrows := slices.Contains(narrowing, e.lie)
	switch {
	case e.lane != build.LaneHouse:
	case narrows && len(e.liars) == 2, !narrows && e.maybe(5, "one validator"):
		e.order.Validators = 1
	}
	if e.lane == build.LaneSpot || e.lane == build.LaneLease {
		e.order.MaxPrice = maxPrice
	}
	if !narrows && e.lie != passTest && !e.sharp && e.maybe(5, "sampled") {
		e.order.SamplePPM = draw.PPM / 2
	}
	e.order.TestsOnce = e.lie != passTest && e.maybe(5, "tests once")
	e.order.Early = e.early && (slices.Contains([]lie{passTest, replay, borrow, claimSize, claimCPUs}, e.lie) || !e.maybe(3, "waiting")) // a verdict seldom lets these through
}

// verifiesAll reports whether the order has every step built again, by a draw that a strict check accepts.
func (e *episode) verifiesAll() bool { return e.order.SamplePPM == draw.PPM }

// prepareWorkers makes the claims of an episode, or gives some honest machines new tools. It returns how to undo that.
func (e *episode) prepareWorkers() (undo func()) {
	e.rank = claimed
	if slices.Contains(narrowing, e.lie) && (len(e.liars) <= int(e.order.Validators) || e.maybe(3, "with two honest workers")) {
		e.rank = equipped
	}
	var changed []*machine
	tools := genuine.SandboxOCI
	switch {
	case e.lie == claimClass:
		changed = slices.DeleteFunc(slices.Clone(e.machines), func(m *machine) bool { return m.rank < e.rank })
		// The farm leaves a small class out, unless no class is larger.
		if e.lane == build.LaneHouse && e.workers-len(changed) > len(changed) && !e.maybe(3, "the others are alike") {
			e.narrowed = true
			tools = ownTools
			changed = slices.DeleteFunc(slices.Clone(e.machines), func(m *machine) bool { return m.rank >= e.rank })
		}
	case e.lie == claimProfile && e.setProfile(e.rank):
		e.narrowed = true
		return func() { e.setProfile(usual) }
	case e.lie == claimCPUs, e.lie == hideSize:
		return e.misstateSizes()
	case e.lie == sicken:
		e.sickenBelow(e.rank)
		return func() { e.sickenBelow(usual) }
	case e.lie == noLie && e.sharp && e.shape == 0: // so few must not validate each other, or an honest build is red
		e.story = append(e.story, "new tools on a quarter")
		changed = e.honest()[:e.workers/4]
	case e.lie == noLie && e.maybe(2, "new tools"):
		for _, i := range e.random.Perm(e.workers)[:1+e.random.IntN(e.workers-1)] {
			changed = append(changed, e.machines[i])
		}
	}
	e.retool(tools, changed...)
	return func() { e.retool(genuine.SandboxNative, changed...) }
}

// sickenBelow breaks the engines of the machines below a rank, repairs the others, and waits until the farm knows.
func (w *world) sickenBelow(rank int) {
	want := 0
	for _, m := range w.machines {
		m.engineDown.Store(m.rank < rank)
		if m.rank < rank {
			want++
		}
	}
	for until, sick := time.Now().Add(maxWait), -1; sick != want; time.Sleep(time.Second) {
		if time.Now().After(until) {
			panic(fmt.Sprintf("the farm knows of %d sick workers, want %d", sick, want))
		}
		sick = 0
		w.farm.nodes[0].machine().Read(func(s *raftfsm.State) {
			for _, worker := range s.Workers() {
				if s.Presence(worker.ID).Sickness != build.Healthy {
					sick++
				}
			}
		})
	}
}

// aim sets the plot to an output, if the lie is about one. It returns the size and the image that the output's
// command then asks for. They are zero and empty if it asks for none.
func (e *episode) aim(name string) (need build.Need, image string) {
	e.ledger.mu.Lock()
	defer e.ledger.mu.Unlock()
	p := e.plot
	switch {
	case e.lie == claimClass:
		p.alone = e.rank == claimed && e.lane == build.LaneHouse // a pool with prices may draw across its classes
	case e.lie == claimProfile:
		p.alone = e.rank == claimed && e.narrowed
	case e.lie == sicken:
		p.alone = e.rank == claimed
	case e.lie == claimImage:
		p.alone = e.rank == claimed
		p.only = name
		image = imageOf(e.rank).Root()
	case e.lie == claimSize:
		p.only = name
		need.MemoryBytes = uint64(memoryOf(e.rank) / 2)
	case e.lie == claimCPUs:
		p.only = name
		need.CPUMillis = uint64(cpuMillisOf(e.rank))
	case e.lie == hideSize: // the liars forge all other steps, and this one if the farm gives it to them
		need = build.Need{CPUMillis: uint64(cpuMillisOf(usual)), MemoryBytes: uint64(memoryOf(usual))}
	case e.lie == giveUp && e.maybe(2, "honest workers give up"):
		p.only = name
		p.able = func(m *machine) bool { return m.rank >= e.rank }
	case e.lie == dated:
		p.only = name
	}
	return need, image
}
