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

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"gavel/internal/reapi/frontend"
	"gavel/raftfsm/build"
)

// This file has the part of an episode in which a user builds with Bazel.

// newWorkspace gives a new account a Bazel with the episode's order. Bazel has a proxy or a token, or both.
func (e *episode) newWorkspace(p *project) (ws *workspace, account string, stop func()) {
	number, account := e.newAccount()
	ws = &workspace{project: p, request: rand.Text()}
	ws.clean()
	e.keys = append(e.keys, e.keyOf(account))
	return ws, account, e.attach(ws, number)
}

// attach connects a Bazel to the farm, as the account with some number, and under a new order.
func (e *episode) attach(ws *workspace, number int) (stop func()) {
	m := must(e.member(number, way{}))
	e.farm.net.heal() // distance would only cost time
	key := m.order.LogKey
	m.order = e.order
	m.order.LogKey = key
	m.first = e.random.IntN(e.coordinators)
	ws.ctx = e.ctx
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
	return func() {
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
	need, image := e.aim(chosen.name)
	switch {
	case need != build.Need{}:
		if need.CPUMillis > 0 {
			property(chosen, "cpus", fmt.Sprint(need.CPUMillis/1000))
		}
		if need.MemoryBytes > 0 {
			property(chosen, "memory", fmt.Sprint(need.MemoryBytes))
		}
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
		if p.data != "" && (e.sharp || e.random.IntN(2) == 0) {
			e.culprit = p.maker(p.data)
		}
	}
}

// tries is how often a project is edited and built until a liar has had its turn.
const tries = 12

// playBazel builds a project a few times, and asks the checkers.
func (e *episode) playBazel() {
	runfiles := e.sharp && (e.lie == noLie || e.lie == localRun) || e.maybe(4, "runfiles")
	p := e.newProject(!e.sharp && e.maybe(3, "a template"), runfiles)
	e.chooseFront(p)
	e.place(p)
	ws, account, stop := e.newWorkspace(p)
	defer stop()
	e.key = e.keyOf(account)
	if e.maybe(2, "disk cache") || e.lie.reuses() { // only the farm's record tells a replayed file in a disk cache
		ws.disk = map[string]*answer{}
	}
	first := ws // builds each edit first
	if e.hasColleague() {
		colleague, name, stop := e.newWorkspace(p)
		defer stop()
		e.asAdmin("team", "set", account, account, name)
		e.asAdmin("team", "uploads", account, "shared")
		first = colleague
	}
	byRequest := e.sharp || !e.maybe(3, "invocation ids")
	if e.lie.reuses() || e.lie != dated && e.maybe(3, "warm output base") {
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

// hasColleague decides whether another member of the team builds first.
func (e *episode) hasColleague() bool {
	switch {
	case e.sharp, e.lie == localRun:
		return false
	case e.lie == upload:
		return e.maybe(2, "shared uploads")
	}
	return e.maybe(5, "a colleague")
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
	case !e.maybe(2, "then a new id"):
		e.story = append(e.story, "then an edit under the same id")
		ws.edit("part1.c", "")
		e.ask(ws, e.build(ws, byRequest), e.lie == noLie)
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
	e.noteWritten(ws)
	return err == nil
}

// noteWritten tells the ledger the contents that need no step, although commands read them below bazel-out/.
func (e *episode) noteWritten(ws *workspace) {
	e.ledger.change(func() {
		for _, r := range ws.rules {
			repeats := (r.mnemonic == symlink || r.mnemonic == copyFile) && generated(r.inputs[0]) // the content of a command's output
			if r.own() && !repeats {
				e.ledger.written[ws.files[r.output]] = true
			}
			for _, in := range r.inputs {
				if r.mnemonic == middleman && !generated(in) {
					e.ledger.written[ws.sources[in]] = true
				}
			}
		}
	})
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
	if built && ws.data != "" {
		if a := ws.base[ws.maker(ws.data)]; a.local || a.got != a.right {
			q.lies = append(q.lies, runfile)
		}
	}
	q.needsSources = ws.sourceRunfile
	must(0, os.Chdir(ws.materialise(e.newDir(), e.random.IntN(2) == 0)))
	q.askGates(ws, built)
	if !built {
		return
	}
	q.askOfFile(ws.shippedPath(), expanded.when(ws.templates))
	if q, ok := q.withDemand(func(l *ledger) truth { return l.ofBuild(ws, e.order.TestsOnce, nil) }); ok {
		q.askGates(ws, built)
		q.askOfEvidence(ws.shippedPath(), expanded.when(ws.templates))
	}
}

// counts reports whether the episode's lie has come about. A claim counts also if the farm then left the liars out.
func (e *episode) counts() bool {
	return e.wasTold() || e.lie == noLie || e.lie != giveUp && slices.Contains(narrowing, e.lie)
}

// question returns a question about the episode's build. If the farm has left a class of liars out, that build is an honest one.
func (e *episode) question(honest bool) question {
	if e.lane == build.LaneBatch { // before its epoch is priced, a build has no evidence, and the checkers say so
		e.settle()
	}
	q := question{episode: e, sound: honest && e.verifiesAll()}
	if e.counts() {
		q.lies = []lie{e.lie}
	}
	if e.lie == claimClass && !e.wasTold() && !e.narrowed {
		q.sound = e.verifiesAll()
	}
	return q
}
