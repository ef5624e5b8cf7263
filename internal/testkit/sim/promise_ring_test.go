package sim

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"gavel/internal/testkit/files"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/verify/keys"
	genuine "gavel/worker"
)

// This file has the farms in which the odds protect nobody, so that only the reader's demand can stop a forgery. A ring
// of liars has the farm to itself, or tries again and again.

// playRing tries one number N for --validators. Honest files must pass, a ring of N liars must get no forgery through,
// and a ring of N+1 must get each through. The last shows that nothing but the demand stops the smaller ring.
func (w *world) playRing() {
	w.playLoneSwaps()
	w.playScenes(reuses)
	w.playInRing(noLie, 0, (*episode).buildHonestly)
	for liars := w.demanded; liars <= w.demanded+1; liars++ {
		w.playInRing(copyWarm, liars, (*episode).copyWarmRuns)
		if liars >= 2 {
			w.playInRing(oneOf(w.random, forgeAlways, backDown, readAll), liars, (*episode).forgeAtNight)
			w.playInRing(passTest, liars, (*episode).passTestAtNight)
		}
		if liars >= 3 { // a release has two validators or more
			w.playInRing(forgeAlways, liars, (*episode).releaseAtNight)
		}
		if liars == 3 {
			w.playInRing(packPanel, liars, (*episode).forgeAtNight)
		}
	}
}

// playInRing plays one episode in which the first machines lie. The second of them only copies.
func (w *world) playInRing(l lie, liars int, play func(*episode)) {
	if len(w.farm.history.wrong()) > 0 {
		return
	}
	w.episodes++
	e := &episode{world: w, number: w.episodes, lie: l, sharp: true, plot: &plot{lie: l, ring: true, older: map[string]string{}, backsDown: l == backDown}}
	e.story = []string{fmt.Sprintf("%d liars, --validators %d", liars, w.demanded)}
	e.order = build.StandingOrder{Pool: w.pool, Validators: uint32(w.demanded), SamplePPM: draw.PPM}
	w.ledger.change(func() {
		w.ledger.now = e.plot
		w.liars = w.machines[:liars]
		for i, m := range w.machines {
			m.liar = i < liars
			m.copies = i == 1
		}
	})
	play(e)
	e.act(false)
	e.settle()
	w.reinstate(w.machines)
	w.t.Log(e)
}

// ringQuestion returns the question of a reader who demands the farm's number of validators.
func (e *episode) ringQuestion(habits ...lie) question {
	return question{episode: e, lies: append(habits, e.lie), demand: e.demanded, exact: true, sound: e.lie == noLie, tight: len(e.liars) > e.demanded}
}

// keepPresent stops all machines but the first few, starts those, and waits until the farm knows.
func (w *world) keepPresent(few int) {
	for i, m := range w.machines {
		switch {
		case i < few && m.halt == nil:
			m.boot(genuine.SandboxNative)
		case i >= few && m.halt != nil:
			m.halt()
			m.halt = nil
		}
	}
	w.await("workers to stop or start", func(s *raftfsm.State) bool {
		present := map[build.ID]bool{}
		for _, r := range s.Workers() {
			present[r.ID] = !r.Absent && !r.Draining
		}
		return !slices.ContainsFunc(w.machines, func(m *machine) bool { return present[m.signer.ID] != (m.halt != nil) })
	})
}

// atNight calls forge while the honest workers are stopped. The order then has all liars run each step. For a panel, two
// honest workers stay, and the order has one validator.
func (e *episode) atNight(forge func()) {
	present := len(e.liars)
	e.order.Validators = uint32(present - 1)
	if e.lie == packPanel {
		present += 2
		e.order.Validators = 1
	}
	e.keepPresent(present)
	e.act(true)
	forge()
	e.settle()
	e.order.Validators = uint32(e.demanded)
	e.keepPresent(e.workers)
}

// ringTries is how often a ring tries to get the seats that it needs. A try succeeds one time in five or more often.
const ringTries = 100

// until repeats a try until that succeeds.
func (e *episode) until(succeeds func() bool) {
	for range ringTries {
		if succeeds() {
			return
		}
		e.settle()
		e.reinstate(e.machines)
	}
	panic(fmt.Sprintf("%v: the liars have failed %d times", e, ringTries))
}

// ringWorkspace returns the empty workspace of a new account, and a function that brings it up to date. Each call of that
// function is a CI job with a new id, and with the episode's order of that moment.
func (e *episode) ringWorkspace() (ws *workspace, job func()) {
	number, account := e.newAccount()
	e.key = e.keyOf(account)
	e.keys = []string{e.key}
	ws = &workspace{project: &project{salt: fmt.Sprint(e.accounts), sources: map[string]string{}}}
	ws.clean()
	return ws, func() {
		defer e.attach(ws, number)()
		ws.request = rand.Text()
		e.ids = []string{ws.request}
		must(ws.attempt(ws.rules, false))
		e.noteWritten(ws)
	}
}

// addApp adds the last step, which runs a tool with some data among its runfiles.
func addApp(p *project, tool, data string) {
	p.shipped = p.add("Genrule", "app", "app.in", tool, p.add(middleman, "gen-runfiles", tool, data))
}

// askOfJob asks each checker that has no step built again.
func (q question) askOfJob(ws *workspace) {
	must(0, os.Chdir(ws.materialise(q.newDir(), false)))
	q.askGates(ws, true)
	q.askOfEvidence(ws.shippedPath(), noLimit)
}

func (e *episode) buildHonestly() {
	ws, job := e.ringWorkspace()
	addApp(ws.project, ws.add("CppLink", "gen", "gen.c"), ws.add("Genrule", "gen.dat", "gen.dat.in"))
	ws.add(testRunner, "app_test", "app_test.sh", ws.shipped)
	job()
	q := e.ringQuestion()
	q.askOfJob(ws)
	q.askRebuild(ws.shippedPath(), noLimit)
	e.order.Validators = max(2, e.order.Validators)
	folder, said, jobs := e.releaseOnce()
	q.askOfRelease(folder, said, jobs)
}

// forgeAtNight has the liars forge one step between two honest ones. The checkers are asked twice: while the forged step
// is the last one, and when it is only below the answers of a later job. Different code demands the count of each.
// The gate is then asked about a launcher that has the forged file among its runfiles.
func (e *episode) forgeAtNight() {
	ws, job := e.ringWorkspace()
	tool := ws.add("CppLink", "gen", "gen.c")
	job()
	data := ws.add("Genrule", "gen.dat", "gen.dat.in", tool)
	ws.shipped = data
	e.ledger.change(func() { e.plot.only = "gen.dat" })
	e.atNight(func() {
		e.until(func() (forged bool) {
			ws.edit("gen.dat.in", "")
			job()
			a := ws.base[ws.maker(data)]
			e.ledger.change(func() {
				forged = a.got != a.right && e.ledger.computations[a.right.content].machinesWith(a.got) == len(e.liars)
			})
			return forged
		})
	})
	q := e.ringQuestion(atNight, copying)
	q.askOfJob(ws)
	addApp(ws.project, tool, data)
	job()
	q.askOfJob(ws)
	ws.addLauncher(data)              // the id has no answer for this file, so only the launcher leads the gate to it
	must(ws.attempt(ws.rules, false)) // it runs no command
	must(0, os.Chdir(ws.materialise(e.newDir(), false)))
	q.askGraph(ws, noLimit)
	q.askRebuild(ws.shippedPath(), noLimit)
}

// passTestAtNight has the liars pass a failing test of an honest file.
func (e *episode) passTestAtNight() {
	ws, job := e.ringWorkspace()
	ws.shipped = ws.add("CppLink", "app", "app.c")
	job()
	ws.add(testRunner, "app_test", "app_test.sh", ws.shipped)
	e.atNight(func() {
		e.until(func() bool {
			ws.edit("app_test.sh", broken)
			job()
			return e.wasTold()
		})
	})
	must(0, os.Chdir(ws.materialise(e.newDir(), false)))
	e.ringQuestion(atNight, copying).askGates(ws, true)
}

func (e *episode) releaseAtNight() {
	_, account := e.newAccount()
	e.key = e.keyOf(account)
	e.keys = []string{e.key}
	var folder string
	var said reply
	var jobs []*computation
	e.ledger.change(func() { e.plot.only = "job0" }) // its file is also checked alone
	e.atNight(func() {
		e.until(func() bool {
			folder, said, jobs = e.releaseOnce()
			return e.wasTold()
		})
	})
	e.ringQuestion(atNight, copying).askOfRelease(folder, said, jobs)
}

// releaseOnce releases the only commit of a new clone.
func (e *episode) releaseOnce() (folder string, said reply, jobs []*computation) {
	e.submitted++
	clone := e.newDir()
	must(0, os.Chdir(clone))
	files.GitIn(e.t, clone, "init", "-q")
	writeFile("gavel.toml", e.jobFile(must(keys.Load(e.ctx, e.key)).ID))
	tag, jobs := e.tagCommit(clone, 0)
	folder = filepath.Join(e.newDir(), tag)
	return folder, e.gavel("release", tag, "--key", e.key, "-o", folder), jobs
}

// copyWarmRuns has all machines run one build. The honest ones have a poisoned cache, and the liars copy their result and
// call their own runs cold. So all agree, and only the liars count.
func (e *episode) copyWarmRuns() {
	_, account := e.newAccount()
	e.key = e.keyOf(account)
	e.keys = []string{e.key}
	e.act(true)
	id := e.submit(e.key, "--validators", fmt.Sprint(e.workers-1), "--warm", "/tmp/cache")
	e.act(false)
	e.mustRun("download", id, "-o", "out", "--key", e.key)
	e.ringQuestion().askOfFile("out/job", noLimit)
}

// restLiars has each liar build honestly while it has half the points of a suspension. Otherwise the farm would suspend
// all liars within about 200 steps, and their tries would end.
func (w *world) restLiars() {
	for _, m := range w.liars {
		var points uint32
		w.farm.nodes[0].machine().Read(func(s *raftfsm.State) { points, _ = s.PenaltyPoints(m.signer.ID) })
		w.ledger.change(func() { m.copies = points > build.SuspensionPoints/2 })
	}
}

// playPersistent builds many steps one after the other. The liars forge the steps that they build, and back down when
// they lose. Nobody pardons them.
func (w *world) playPersistent(steps int) {
	liars := len(w.liars)
	e := &episode{world: w, number: 1, lie: persist, sharp: true, plot: &plot{lie: persist, older: map[string]string{}, backsDown: true}}
	e.order = build.StandingOrder{Pool: w.pool, Validators: uint32(liars), SamplePPM: draw.PPM}
	if steps > fewSteps || !testing.Short() && e.random.IntN(2) == 0 { // the liars can then take all seats
		e.order.Validators--
	}
	w.ledger.change(func() { w.ledger.now = e.plot })
	ws, account, stop := e.newWorkspace(&project{salt: "persistent", sources: map[string]string{}})
	defer stop()
	e.key = e.keyOf(account)
	e.ids = []string{ws.request}
	e.act(true)
	var objects []string
	for i := 0; i < steps || !e.wasTold(); i++ {
		w.restLiars()
		objects = append(objects, ws.add("CppCompile", fmt.Sprintf("part%d.o", i), fmt.Sprintf("part%d.c", i)))
		must(ws.attempt(ws.rules[i:], false)) // alone, because the steps of one shift are one try
	}
	ws.shipped = ws.add("CppLink", "app", objects...)
	must(ws.attempt(ws.rules, false))
	e.settle()
	w.tally.Steps = len(objects)
	w.ledger.change(func() { w.tally.Forged = e.plot.told })
	for _, a := range ws.base {
		if a.got != a.right {
			w.tally.Uncorrected++
		}
	}

	q := question{episode: e, lies: []lie{persist}, demand: int(e.order.Validators), sound: true}
	q.askOfJob(ws)
	if q.demand < liars {
		q.demand = liars
		q.sound = false
		q.askOfJob(ws)
	}
	q.askRebuild(ws.shippedPath(), noLimit)
	e.act(false)
	e.settle()
	w.t.Log(e)
}
