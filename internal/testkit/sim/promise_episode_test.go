package sim

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"gavel/internal/reapi/frontend"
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
	narrowed bool // the farm has taken the profile of that rank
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
var narrowing = []lie{claimClass, claimProfile, claimSize, claimImage, giveUp}

// openings has, for each shape of farm, the lies that come first. A short run tells only these, so together they have
// every lie.
var openings = [shapes][]lie{
	{claimClass, noLie, claimSize, claimImage, claimProfile, giveUp},
	{passTest, replay, noLie, localRun, upload, forgeOnce, passTest, replay},
	{noLie, forgeAlways, backDown, warmCache, localRun},
	{noLie, replay, dated, readAll, forgeOnce, passTest},
}

// deck returns the lies that can be told in the farm now, and how many of them are its opening. A transcript of the older
// rules shows no claim but a class.
func (w *world) deck() (deck []lie, opening int) {
	all := []lie{noLie, localRun, upload, dated, warmCache}
	if len(w.liars) > 0 {
		all = slices.Concat(all, forging, []lie{claimClass})
	}
	if len(w.liars) > 1 && w.rules > olderRules {
		all = append(all, claimProfile, claimSize, claimImage, giveUp)
	}
	deck = slices.DeleteFunc(slices.Clone(openings[w.shape]), func(l lie) bool { return !slices.Contains(all, l) })
	rest := slices.DeleteFunc(all, func(l lie) bool { return l != noLie && slices.Contains(deck, l) })
	w.random.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	return append(deck, rest...), len(deck)
}

// playAll plays the episodes of a seed, until one has a finding.
func (w *world) playAll(short bool) {
	w.damageLog()
	var told []lie
	play := func(lies ...lie) {
		for _, l := range lies {
			if len(w.farm.history.wrong()) == 0 {
				told = append(told, w.play(l)...)
			}
		}
	}
	if w.switches {
		play(claimClass, oneOf(w.random, append(forging, noLie)...))
		w.asAdmin("cluster", "rules", "newest")
		w.rules = build.NewestRules
	}
	deck, opening := w.deck()
	if short {
		deck = deck[:opening]
	}
	play(deck...)
	if len(w.farm.history.wrong()) == 0 {
		w.auditLog(told)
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
		parts = []func(){e.playSubmit}
	case noLie:
		parts = append(parts, e.playSubmit, e.playRelease)
	case passTest, localRun, upload, dated:
	default:
		parts = append(parts, e.playRelease)
	}
	for _, part := range parts {
		e.plot = &plot{lie: l, older: map[string]string{}, backsDown: l == backDown || l == passTest && e.maybe(2, "backs down")}
		w.ledger.change(func() { w.ledger.now = e.plot })
		part()
		e.act(false)
		if e.counts() {
			told = append(told, l)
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
	for until := time.Now().Add(patience); ; time.Sleep(500 * time.Millisecond) {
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
			panic(fmt.Sprintf("%v: builds have not ended after %v: %v", e, patience, live))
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
	e.order.Early = e.early && (slices.Contains([]lie{passTest, replay, claimSize}, e.lie) || !e.maybe(3, "waiting")) // a verdict seldom lets these through
}

// verifiesAll reports whether the order has every step built again, by a draw that a strict check accepts.
func (e *episode) verifiesAll() bool { return e.order.SamplePPM == draw.PPM && !e.oldClasses() }

// oldClasses reports whether the workers have several classes under rules that let a small class validate itself.
func (w *world) oldClasses() bool {
	return w.rules == olderRules && slices.ContainsFunc(w.machines, func(m *machine) bool { return m.tools != genuine.SandboxNative })
}

// prepareWorkers makes the claims of an episode, or gives some honest machines new tools. It returns how to undo that.
func (e *episode) prepareWorkers() (undo func()) {
	e.rank = claimed
	if slices.Contains(narrowing, e.lie) && e.rules > olderRules && (len(e.liars) <= int(e.order.Validators) || e.maybe(3, "with two honest workers")) {
		e.rank = equipped
	}
	var changed []*machine
	switch {
	case e.lie == claimClass:
		changed = slices.DeleteFunc(slices.Clone(e.machines), func(m *machine) bool { return m.rank < e.rank })
	case e.lie == claimProfile && e.setProfile(e.rank):
		e.narrowed = true
		return func() { e.setProfile(usual) }
	case e.lie == noLie && e.maybe(2, "new tools"):
		for _, i := range e.random.Perm(e.workers)[:1+e.random.IntN(e.workers-1)] {
			changed = append(changed, e.machines[i])
		}
	}
	e.retool(genuine.SandboxOCI, changed...)
	return func() { e.retool(genuine.SandboxNative, changed...) }
}

// aim sets the plot to an output, if the lie is about one. It returns the memory and the image that the output's
// command then asks for. They are zero and empty if it asks for none.
func (e *episode) aim(name string) (memoryBytes int64, image string) {
	e.ledger.mu.Lock()
	defer e.ledger.mu.Unlock()
	p := e.plot
	switch {
	case e.lie == claimClass:
		p.alone = e.rank == claimed && e.lane == build.LaneHouse // a pool with prices may draw across its classes
	case e.lie == claimProfile:
		p.alone = e.rank == claimed && e.narrowed
	case e.lie == claimImage:
		p.alone = e.rank == claimed
		p.only = name
		image = imageOf(e.rank).Root()
	case e.lie == claimSize:
		p.only = name
		memoryBytes = memoryOf(e.rank) / 2
	case e.lie == giveUp && e.maybe(2, "honest workers give up"):
		p.only = name
		p.able = func(m *machine) bool { return m.rank >= e.rank }
	case e.lie == dated:
		p.only = name
	}
	return memoryBytes, image
}

// newWorkspace gives a new account a Bazel with the episode's order. Bazel has a proxy or a token, or both.
func (e *episode) newWorkspace(p *project) (ws *workspace, account string, stop func()) {
	number, account := e.newAccount()
	m := must(e.member(number, way{}))
	e.farm.net.heal() // distance would only cost time
	key := m.order.LogKey
	m.order = e.order
	m.order.LogKey = key
	m.first = e.random.IntN(e.coordinators)
	ws = &workspace{project: p, ctx: e.ctx, request: rand.Text()}
	ws.clean()
	address, stopProxy := e.farm.nodes[m.first].address(), func() {}
	switch {
	case e.order.Early && e.maybe(2, "proxy"):
		address, stopProxy = m.relay()
	case e.order.Early || e.lane == build.LaneHouse && e.maybe(2, "token"):
		ws.ctx = must(m.token())
	default:
		var err error
		address, stopProxy, err = m.proxy()
		must(0, err)
	}
	conn := must(m.reach(address))
	ws.remote = &bazel{conn: conn}
	e.keys = append(e.keys, e.keyOf(account))
	return ws, account, func() {
		_ = conn.Close()
		stopProxy()
	}
}

// relay starts what gavel proxy --early runs.
func (m *member) relay() (address string, stop func()) {
	header, _ := metadata.FromOutgoingContext(must(m.token()))
	token := func(context.Context) (string, error) {
		return strings.TrimPrefix(header.Get("authorization")[0], "Bearer "), nil
	}
	g := grpc.NewServer(frontend.Guard()...)
	frontend.RegisterRelay(g, must(m.dial()).BlobConn(), token, func(context.Context) build.ID { return build.ID{} }, nil)
	address = net.JoinHostPort(m.host, "8980")
	l := must(m.farm.net.listen(address))
	m.running.Go(func() { _ = g.Serve(l) })
	return address, g.Stop
}

// place chooses where the project's commands run.
func (e *episode) place(p *project) {
	commands := p.commands()
	property := func(r *rule, name, value string) {
		r.properties = append(r.properties, &repb.Platform_Property{Name: name, Value: value})
	}
	chosen := oneOf(e.random, commands[:len(commands)-1]...)
	memoryBytes, image := e.aim(chosen.name)
	switch {
	case memoryBytes > 0:
		property(chosen, "memory", fmt.Sprint(memoryBytes))
	case image != "":
		property(chosen, "container-image", "docker://tools@"+image)
	case slices.Contains(narrowing, e.lie):
	case e.kind > 0 && e.maybe(2, "a kind"):
		property(chosen, "Pool", "big")
	case e.maybe(4, "an image"):
		property(chosen, "container-image", "docker://tools@"+imageOf(usual).Root())
	}
	switch e.lie {
	case dated:
		e.culprit = chosen
	case localRun, upload:
		e.culprit = oneOf(e.random, commands...)
	}
}

// tries is how often a project is edited and built until a liar has had its turn.
const tries = 12

// playBazel builds a project a few times, and asks the checkers.
func (e *episode) playBazel() {
	p := e.newProject(!e.sharp && e.maybe(3, "a template"))
	e.place(p)
	ws, account, stop := e.newWorkspace(p)
	defer stop()
	e.key = e.keyOf(account)
	if e.maybe(2, "disk cache") || e.lie == replay { // only the farm's record tells a replayed file in a disk cache
		ws.disk = map[string]*answer{}
	}
	first := ws // builds each edit first
	if e.lie != localRun && !e.sharp && (e.lie == upload && e.maybe(2, "shared uploads") || e.lie != upload && e.maybe(5, "a colleague")) {
		colleague, name, stop := e.newWorkspace(p)
		defer stop()
		e.asAdmin("team", "set", account, account, name)
		e.asAdmin("team", "uploads", account, "shared")
		first = colleague
	}
	byRequest := e.sharp || !e.maybe(3, "invocation ids")
	if e.lie == replay || e.lie != dated && e.maybe(3, "warm output base") {
		e.build(ws, byRequest)
		e.settle()
	}
	if e.lie == localRun || e.lie == upload {
		e.culprit.local = true
		e.culprit.uploads = e.lie == upload
		e.culprit.poisoned = e.maybe(2, "poisoned")
		e.ledger.change(func() { e.plot.told++ })
		e.story = append(e.story, e.culprit.name)
	}
	e.act(true)
	built := false
	for try := range tries {
		e.editFor(p)
		if first != ws {
			_, _ = first.attempt(p.rules, false) // only the other's build is checked
		}
		built = e.build(ws, byRequest)
		if e.lie == claimSize && !built {
			continue // a small machine has run out of memory
		}
		if e.lie == noLie || e.wasTold() || !built || try > 0 && e.counts() {
			break
		}
	}
	e.ask(ws, built, e.lie == noLie)
	e.act(false)
	if built && len(e.farm.history.wrong()) == 0 {
		e.nextJob(ws, byRequest)
	}
}

func (e *episode) editFor(p *project) {
	if e.lie == passTest {
		p.edit("app_test.sh", broken)
		return
	}
	for _, source := range slices.Sorted(maps.Keys(p.sources)) {
		if e.lie != noLie || e.random.IntN(2) == 0 {
			p.edit(source, "")
		}
	}
}

// nextJob is a later CI job, in which no worker lies.
func (e *episode) nextJob(ws *workspace, byRequest bool) {
	mended := false
	switch {
	case ws.disk != nil && (e.sharp || !e.maybe(4, "then all is removed")):
		e.story = append(e.story, "then bazel clean and a new id")
		// A replayed file is then told only by the farm's record of refuted answers.
		ws.withoutSources = e.lie == replay && e.verifiesAll() && (e.sharp || e.maybe(2, "the gate has no sources"))
		ws.clean()
	case ws.disk != nil:
		ws.clean()
		clear(ws.disk)
		mended = true
	case e.maybe(3, "then a new id"):
	case e.maybe(3, "then an edit under the same id"):
		ws.edit("part1.c", "")
		e.ask(ws, e.build(ws, byRequest), e.lie == noLie)
		return
	default:
		return
	}
	if e.sharp || !e.maybe(3, "old test results") { // without a run of the test, the gate is red whatever the files are
		ws.forgetTests()
	}
	e.ids = nil
	ws.request = rand.Text()
	built := e.build(ws, byRequest)
	e.ask(ws, built, e.lie == noLie || mended && e.outvotes()) // the advice of a red gate must work
}

// outvotes reports whether the farm is sure to refute a forged file, and to confirm the right one.
func (e *episode) outvotes() bool {
	return len(e.liars) == 1 && e.order.Validators > 1 && e.verifiesAll() && e.lie != passTest && slices.Contains(forging, e.lie)
}

// build runs Bazel, and adds to the ids that the user knows. It reports whether Bazel has a result for each command.
func (e *episode) build(ws *workspace, byRequest bool) bool {
	if byRequest && e.maybe(3, "retry") { // Bazel has lost an input, and begins again under an id that the user does not learn
		_, _ = ws.attempt(ws.rules[:1+e.random.IntN(len(ws.rules)-1)], true) // the second attempt meets the same error
	}
	id, err := ws.attempt(ws.rules, false)
	if byRequest {
		id = ws.request
	}
	if !slices.Contains(e.ids, id) {
		e.ids = append(e.ids, id)
	}
	if err != nil && e.lie == noLie {
		e.find("%v: an honest build fails: %v", e, err)
	}
	e.ledger.change(func() {
		for _, r := range ws.rules {
			if r.own() && !(r.mnemonic == symlink && generated(r.inputs[0])) { // such a link has the content of a command's output
				e.ledger.written[ws.files[r.output]] = true
			}
		}
	})
	return err == nil
}

// ask asks all checkers about Bazel's build. honest says that all its results should be right.
func (e *episode) ask(ws *workspace, built, honest bool) {
	q := e.question(honest)
	if slices.ContainsFunc(ws.commands(), func(r *rule) bool { return ws.base[r] != nil && ws.base[r].fromDisk }) && e.wasTold() {
		q.lies = append(q.lies, diskCache)
	}
	if slices.ContainsFunc(ws.commands(), func(r *rule) bool { return ws.base[r] != nil && ws.base[r].retried }) && e.wasTold() {
		q.lies = append(q.lies, newID)
	}
	must(0, os.Chdir(ws.materialise(e.newDir(), e.random.IntN(2) == 0)))
	q.askGates(ws, built)
	if built {
		q.askOfFile("bazel-bin/app", !ws.templates)
	}
}

// counts reports whether the episode's lie has come about. A claim counts also if the farm then left the liars out.
func (e *episode) counts() bool {
	return e.wasTold() || e.lie == noLie || e.lie != giveUp && slices.Contains(narrowing, e.lie)
}

// question returns a question about the episode's build. If the farm has left a class of liars out, that build is an honest one.
func (e *episode) question(honest bool) question {
	q := question{episode: e, sound: honest && e.verifiesAll()}
	if e.counts() {
		q.lies = []lie{e.lie}
	}
	if e.lie == claimClass && !e.wasTold() {
		q.sound = e.verifiesAll()
	}
	return q
}
