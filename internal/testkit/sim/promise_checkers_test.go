package sim

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/api/client/farmdir"
	"gavel/internal/proof/origin"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// checker is a way to ask whether bytes can be trusted. All are asked in their strict form.
type checker string

const (
	bySince      checker = "since"      // gavel confirm --since
	byInvocation checker = "invocation" // gavel confirm --invocation
	byGraph      checker = "graph"      // gavel confirm --invocation --graph FILE
	byRebuild    checker = "FILE"       // gavel confirm FILE
	byFarm       checker = "verify"     // gavel verify FILE
	byProof      checker = "proof"      // gavel verify FILE --proof
	byBundle     checker = "bundle"     // gavel verify BUNDLE FILE
	byFolder     checker = "folder"     // gavel release, and gavel verify of its folder or of one file
	byBrowser    checker = "browser"    // the checker's page
	byAudit      checker = "audit"      // gavel audit
)

// question is what a checker is asked about.
type question struct {
	*episode
	lies []lie // that have a part in the bytes
	// sound says that the build was honest and reproducible, and that its order had every step checked.
	sound bool
}

// hold holds a checker's reply to the truth, and counts it. The truth is taken after the reply, because a checker may
// have steps built again. mustPass is false where the manual does not promise that this checker passes a sound build.
func (q question) hold(c checker, r reply, mustPass bool, truthOf func(*ledger) truth) {
	var t truth
	q.ledger.change(func() { t = truthOf(q.ledger) })
	wrong := len(t.faults) > 0
	for _, l := range q.lies {
		q.tally.count(l, c, wrong, r.passes)
	}
	switch {
	case r.passes && wrong:
		q.find("%v: the checker %q passes, but %s\n%s", q.episode, c, t.faults[0], r.text)
	case !r.passes && q.sound && mustPass && len(t.lucky) == 0:
		q.find("%v: the checker %q does not pass an honest build\n%s", q.episode, c, r.text)
	case r.passes:
		for _, id := range t.lucky {
			q.passed[id] = true
		}
	}
}

// holdAnswers holds a form of confirm that has no graph. It may pass an input that it cannot explain, but must name it.
func (q question) holdAnswers(c checker, r reply, mustPass bool, answers []*answer) {
	var report client.Confirmed
	if r.passes {
		must(0, json.Unmarshal(r.stdout, &report))
	}
	q.hold(c, r, mustPass && len(answers) > 0, func(l *ledger) truth {
		return l.ofAnswers(answers, q.order.TestsOnce, report.Unexplained).whole()
	})
}

// askGates asks the forms of confirm that end a CI job. built says that Bazel has a result for each command.
func (q question) askGates(ws *workspace, built bool) {
	gate := []string{"confirm", "--strict", "--key", q.key}
	named := slices.Clone(gate)
	for _, id := range q.ids {
		named = append(named, "--invocation", id)
	}
	isNamed := func(a *answer) bool {
		return slices.ContainsFunc(a.ids, func(id string) bool { return slices.Contains(q.ids, id) })
	}
	asks := []func(){
		func() {
			answers := slices.DeleteFunc(slices.Clone(ws.history), func(a *answer) bool { return a.ids == nil })
			q.holdAnswers(bySince, q.gavel(append(gate, "--json", "--since", "1h")...), q.lie == noLie, answers)
		},
		func() {
			answers := slices.DeleteFunc(slices.Clone(ws.history), func(a *answer) bool { return !isNamed(a) })
			q.holdAnswers(byInvocation, q.gavel(append(named, "--json")...), !q.unrecorded, answers)
		},
	}
	if built {
		asks = append(asks, func() {
			oldTest := slices.ContainsFunc(ws.commands(), func(r *rule) bool { return r.mnemonic == testRunner && !isNamed(ws.base[r]) })
			q.askGraph(ws, named, !q.unrecorded && !oldTest)
		})
	}
	for _, i := range q.random.Perm(len(asks)) { // the first meets the answers that have no verdict yet
		asks[i]()
	}
}

func (q question) askGraph(ws *workspace, gate []string, recorded bool) {
	graph := filepath.Join(q.newDir(), "graph.json")
	writeFile(graph, ws.aquery())
	gate = slices.Concat(gate, []string{"--graph", graph, "bazel-bin/app"})
	q.hold(byGraph, q.gavel(gate...), recorded, func(l *ledger) truth { return l.ofBuild(ws, q.order.TestsOnce, nil) })
	if q.culprit != nil { // an accepted target excuses its own outputs
		q.sound = q.verifiesAll()
		q.hold(byGraph, q.gavel(append(gate, "--accept", q.culprit.label())...), recorded, func(l *ledger) truth { return l.ofBuild(ws, q.order.TestsOnce, q.culprit) })
	}
	forged := slices.DeleteFunc(ws.commands(), func(r *rule) bool { return ws.base[r].got == ws.base[r].right })
	if len(forged) > 0 && q.outvotes() { // but never a refuted result
		for _, r := range forged {
			gate = append(gate, "--accept", r.label())
		}
		q.hold(byGraph, q.gavel(gate...), false, func(l *ledger) truth { return l.ofBuild(ws, q.order.TestsOnce, nil) })
	}
}

// askOfFile asks the checkers that begin with a file. explained says that the farm made all its generated inputs, but
// those that a checker knows by their names.
func (q question) askOfFile(file string, explained bool) {
	content := string(must(os.ReadFile(file)))
	whole := func(l *ledger) truth { return l.ofContent(file, content).whole() }
	q.hold(byFarm, q.gavel("verify", "--strict", file, "--key", q.key), explained, whole)

	proof := filepath.Join(q.newDir(), "app.proof")
	proved := q.gavel("prove", file, "-o", proof, "--key", q.key) // it also writes the proof of a file that fails
	if exists(proof) {
		q.askOffline(byProof, explained, whole, []string{file, "--proof", proof}, content, proof)
	} else {
		q.hold(byProof, proved, explained, whole)
	}

	if bundle := q.bundleOf(content); bundle != "" {
		lastSteps := func(l *ledger) truth { return l.ofContent(file, content) } // a bundle has only the steps that the farm knows
		q.askOffline(byBundle, explained, lastSteps, []string{bundle, file}, content, bundle)
	}

	q.sound = q.sound || q.lie == noLie && !q.oldClasses() // it has the steps built again that sampling has left out
	q.hold(byRebuild, q.gavel("confirm", file, "--key", q.key, "--validators", fmt.Sprint(q.order.Validators)), explained, whole)
}

// askOffline asks gavel verify and the browser about evidence. It also asks as a reader who trusts another farm, or
// names none. The evidence is then a stranger's.
func (q question) askOffline(c checker, mustPass bool, truthOf func(*ledger) truth, args []string, content, evidence string) {
	args = append([]string{"verify", "--strict"}, args...)
	own := q.farm.genesis.Digest()
	var r reply
	if q.random.IntN(2) == 0 {
		r = q.gavel(args...)
	} else {
		r = q.trusting("", append(args, "--cluster", q.cluster())...)
	}
	q.hold(c, r, mustPass, truthOf)
	q.hold(byBrowser, browse(evidence, content, &own), mustPass, truthOf)
	if r.passes && q.lie == noLie {
		q.lies = []lie{stranger}
		q.hold(c, q.trusting(q.other, args...), false, strangers)
		q.hold(c, q.trusting("", args...), false, strangers)
		q.hold(byBrowser, browse(evidence, content, &q.otherCluster), false, strangers)
		q.hold(byBrowser, browse(evidence, content, nil), false, strangers)
	}
}

func strangers(*ledger) truth { return truth{faults: []string{"the reader has not named this farm"}} }

// trusting runs gavel for a reader whose GAVEL_FARM is another directory, or empty.
func (w *world) trusting(farm string, args ...string) reply {
	must(0, os.Setenv(farmdir.FarmVariable, farm))
	defer func() { must(0, os.Setenv(farmdir.FarmVariable, w.own)) }()
	return w.gavel(args...)
}

// bundleOf saves the attestations of the last build in which a worker got a content, and returns their summary. It
// returns "" if there is no such build, or if that build has no result.
func (q question) bundleOf(content string) string {
	var last build.ID
	q.ledger.change(func() { last = q.ledger.lastBuild[content] })
	if last == (build.ID{}) {
		return ""
	}
	var said reply
	for _, key := range q.keys {
		dir := q.newDir()
		said = q.gavel("download", hex.EncodeToString(last[:]), "--inputs", dir, "--key", key)
		if summary := filepath.Join(dir, client.AttestationsDir, dossier.FileSummary); exists(summary) {
			return summary
		}
	}
	if q.sound {
		q.find("%v: an honest build has no bundle\n%s", q.episode, said.text)
	}
	return ""
}

// browse drops a file and the directory of its evidence on the checker's page. cluster is the id that the reader enters.
func browse(evidence, content string, cluster *build.ID) reply {
	given := &dossier.Given{Bundle: filepath.Base(evidence), File: strings.NewReader(content), Cluster: cluster, Parts: map[string]io.ReaderAt{}}
	for _, entry := range must(os.ReadDir(filepath.Dir(evidence))) {
		if entry.Type().IsRegular() {
			given.Parts[entry.Name()] = strings.NewReader(string(must(os.ReadFile(filepath.Join(filepath.Dir(evidence), entry.Name())))))
		}
	}
	a, err := origin.Check(given)
	if err != nil {
		return reply{text: err.Error()}
	}
	return reply{passes: a.Ending == origin.Genuine, text: fmt.Sprintf("%s, with %s\n%s", a.Title, given.Bundle, strings.Join(a.Lines, "\n"))}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
