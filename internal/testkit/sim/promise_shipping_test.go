package sim

import (
	"crypto/rand"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// This file has the episode in which all workers are honest, and Bazel's machine is not. Each answer of the farm is
// confirmed, so only the gate with a graph can stop these lies.

var shippingLies = []lie{localCode, deletedRunfile, movedRunfile, localTarget, falseCopy, skipped, oldVariable, oldParameter}

// shapeShipping is the only shape of farm that tells these lies in a short run.
const shapeShipping = 3

// shippingRounds is how often a farm of a long run tells each of these lies.
const shippingRounds = 3

// shipping is a workspace that ships a launcher, a link and a copy of a source.
type shipping struct {
	*episode
	ws *workspace
	// Each of these rules reads the output of the one before it. The launcher's code is the last.
	library, stripped, copied, code *rule
	module                          *rule // behind the link
	notes                           *rule // the shipped copy
}

// playShipping tells each lie between two honest builds. The second one shows that the lies' steps spoil no later build.
func (w *world) playShipping() {
	w.episodes++
	e := &episode{world: w, number: w.episodes, lie: noLie, sharp: true, plot: &plot{lie: noLie, older: map[string]string{}}}
	w.ledger.change(func() { w.ledger.now = e.plot })
	e.chooseOrder()
	ws, account, stop := e.newWorkspace(&project{salt: "shipping", sources: map[string]string{}})
	defer stop()
	e.key = e.keyOf(account)
	s := newShipping(e, ws)
	s.build()
	s.askOfShipment(noLie)
	rounds := shippingRounds
	if testing.Short() {
		rounds = 1
	}
	for _, l := range slices.Repeat(shippingLies, rounds) {
		s.try(l)
	}
	s.library.mode = "release"
	s.library.parameter = "--level=2"
	s.build()
	s.askOfShipment(noLie)
	e.settle()
	w.t.Log(e)
}

func newShipping(e *episode, ws *workspace) *shipping {
	add := func(mnemonic, name string, inputs ...string) *rule {
		return ws.maker(ws.add(mnemonic, name, inputs...))
	}
	s := &shipping{episode: e, ws: ws}
	s.library = add("Genrule", "library.dat", "library.in")
	s.library.mode = "debug"
	s.library.parameter = "--level=1"
	s.stripped = add("Genrule", "stripped.dat", s.library.output)
	s.copied = add(copyFile, "copied.dat", s.stripped.output)
	s.code = add("Genrule", "code.py", "code.in", s.copied.output)
	s.module = add("Genrule", "module.js", "module.in")
	ws.shipped = s.code.output
	ws.addCopy("notes.txt")
	s.notes = ws.fronts[0]
	ws.addLauncher(s.code.output, "main.py")
	ws.addLink(s.module.output)
	return s
}

// build runs Bazel. The user gives the gate the build's id only if the farm has answered under it, because the gate refuses any other.
func (s *shipping) build() {
	must(s.ws.attempt(s.ws.rules, false))
	id := s.ws.request
	answered := slices.ContainsFunc(s.ws.history, func(a *answer) bool { return slices.Contains(a.ids, id) })
	if answered && !slices.Contains(s.ids, id) {
		s.ids = append(s.ids, id)
	}
}

// askOfShipment asks the gate with a graph about today's output base.
func (s *shipping) askOfShipment(l lie) reply {
	q := s.question(l == noLie)
	q.lies = []lie{l}
	must(0, os.Chdir(s.ws.materialise(s.newDir(), s.random.IntN(2) == 0)))
	return q.askGraph(s.ws, noLimit)
}

// try tells one lie, and asks the gate. The gate must name the wrong file, or it may be red for another reason.
func (s *shipping) try(l lie) {
	defer s.save()()
	s.lie = l
	if s.maybe(3, "a new id") { // the gate must find the other steps in the farm's index
		s.ids = nil
		s.ws.request = rand.Text()
		s.ws.edit("code.in", "") // the farm runs at least one of the two commands, so it has a record of the id
		s.ws.edit("module.in", "")
	}
	wrong := s.tell(l)
	s.build()
	if r := s.askOfShipment(l); !r.passes && !strings.Contains(r.text, wrong) {
		s.find("%v: the gate does not name %s\n%s", s.episode, wrong, r.text)
	}
}

// save returns a function that restores the honest build.
func (s *shipping) save() (restore func()) {
	ws := s.ws
	before := *s.episode
	request := ws.request
	sources, files, base := maps.Clone(ws.sources), maps.Clone(ws.files), maps.Clone(ws.base)
	rules := map[*rule]rule{}
	for _, r := range ws.rules {
		rules[r] = *r
	}
	return func() {
		*s.episode = before
		ws.request = request
		ws.sources, ws.files, ws.base = sources, files, base
		ws.disk = nil
		ws.damage = nil
		for r, saved := range rules {
			*r = saved
		}
	}
}

// tell prepares a lie for the next build, and returns the path of the file that is then wrong.
func (s *shipping) tell(l lie) (wrong string) {
	ws := s.ws
	runfiles := binDir + launcherName + ".runfiles"
	switch l {
	case localCode:
		return s.runLocally(s.code)
	case localTarget:
		return s.runLocally(s.module)
	case deletedRunfile:
		ws.damage = &runfileDamage{runfile: oneOf(s.random, s.code.output, "main.py")}
		return runfiles
	case movedRunfile: // to a confirmed output, or to a source
		ws.damage = &runfileDamage{runfile: s.code.output, target: oneOf(s.random, s.module.output, "code.in"), listed: s.maybe(2, "in the manifest too")}
		return runfiles
	case falseCopy:
		r := oneOf(s.random, s.copied, s.notes)
		r.leaves = oneOf(s.random, "poisoned "+ws.read(r.output), ws.read(s.library.output)) // the farm has confirmed the second
		return r.output
	case skipped:
		s.stripped.local = true
		s.stripped.leaves = ws.read(s.library.output)
		delete(ws.base, s.stripped)
		return s.stripped.output
	case oldVariable:
		s.library.mode = oneOf(s.random, "release", "")
	case oldParameter:
		s.library.parameter = oneOf(s.random, "--level=2", "")
	}
	today := addAction(blobs{}, s.library, ws.sentArgv(s.library), ws.evaluate(s.library, ws.read).inputs)
	ws.disk = map[string]*answer{today.Hash: ws.base[s.library]}
	return s.library.output
}

// runLocally has Bazel run a command itself, on a source that the farm has never seen. It returns the command's output.
func (s *shipping) runLocally(r *rule) string {
	r.local = true
	r.poisoned = s.maybe(2, "poisoned")
	s.ws.edit(r.inputs[0], "")
	return r.output
}
