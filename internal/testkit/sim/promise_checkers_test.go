package sim

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/farmdir"
	"gavel/internal/proof/check"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/webreport"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// checker is a way to ask whether bytes can be trusted. All are asked without a flag, unless the reader demands another count.
type checker string

const (
	bySince      checker = "since"      // gavel confirm --since
	byInvocation checker = "invocation" // gavel confirm --invocation
	byGraph      checker = "graph"      // gavel confirm --invocation --graph FILE
	byRebuild    checker = "FILE"       // gavel confirm FILE
	byFarm       checker = "verify"     // gavel verify FILE
	byProof      checker = "proof"      // gavel verify FILE --proof
	byBundle     checker = "bundle"     // gavel verify BUNDLE FILE
	byBuild      checker = "BUILD"      // gavel verify BUILD FILE
	byBare       checker = "bare"       // gavel verify BUNDLE FILE and the checker's page, without the graph of the steps below
	byFolder     checker = "folder"     // gavel release, and gavel verify of its folder
	byReleased   checker = "released"   // gavel verify of one file in that folder
	byBrowser    checker = "browser"    // the checker's page
	byAudit      checker = "audit"      // gavel audit
)

// question is what a checker is asked about.
type question struct {
	*episode
	lies []lie // that have a part in the bytes
	// sound says that the build was honest and reproducible, and that its order had every step checked.
	sound bool
	// demand is the reader's number of validators. It is 0 for a reader who does not care, and gets the default.
	demand int
	// tight says that the forgery has one liar more than the reader demands validators, so that it must pass.
	tight bool
	// exact says that each checker knows the best build of each step, so that its count must equal the true one.
	exact bool
	// needsSources says that only a checker with the workspace at hand can explain all inputs.
	needsSources bool
}

// validators returns how many validators the checkers demand.
func (q question) validators() int { return cmp.Or(q.demand, requirement.DefaultValidators) }

// line returns the arguments of a check. They have no flag unless the reader demands another count than the default.
func (q question) line(command string, args ...string) []string {
	flags := []string{command}
	if q.validators() != requirement.DefaultValidators {
		flags = append(flags, "--validators", fmt.Sprint(q.demand))
	}
	return slices.Concat(flags, args)
}

// withDemand returns the question of a reader who demands as many validators as the farm has liars. That reader asks about
// each forgery that luck lets through, and in a long run about some other builds.
func (q question) withDemand(truthOf func(*ledger) truth) (_ question, asks bool) {
	if q.demand > 0 || len(q.liars) == 0 {
		return q, false
	}
	q.ledger.change(func() { asks = len(truthOf(q.ledger).lucky) > 0 })
	q.demand = len(q.liars)
	q.sound = q.sound && q.lie == noLie && q.demand <= int(q.order.Validators)
	return q, asks || !testing.Short() && q.random.IntN(8) == 0
}

// hold holds a checker's reply to the truth, and counts it. The truth is taken after the reply, because a checker may
// have steps built again. excuse says why the manual does not promise that this checker passes a sound build.
func (q question) hold(c checker, r reply, excuse limit, truthOf func(*ledger) truth) {
	var t truth
	q.ledger.change(func() { t = truthOf(q.ledger) })
	wrong := len(t.faults) > 0
	forged := len(t.lucky) > 0
	if q.demand == 0 && int(q.order.Validators) < q.validators() && c != byFolder && c != byReleased && c != byAudit {
		q.sound = false // the order has asked for less than the default check demands
	}
	for _, l := range q.lies {
		q.tally.count(l, c, (wrong || forged) && !t.absent, r.passes)
	}
	if q.demand > 0 {
		q.tally.countDemand(q, c, t, excuse, r.passes)
	}
	switch {
	case r.passes && wrong:
		q.find("%v: the checker %q passes, but %s\n%s", q.episode, c, t.faults[0], r.text)
	case r.passes && forged && q.validators() >= len(q.liars) && c != byAudit:
		q.find("%v: the checker %q passes a forgery of %d liars with --validators %d\n%s", q.episode, c, len(q.liars), q.validators(), r.text)
	case !r.passes && q.tight && excuse == noLimit:
		q.find("%v: the checker %q stops %d liars with --validators %d, so the test shows nothing about fewer liars\n%s", q.episode, c, len(q.liars), q.demand, r.text)
	case !r.passes && q.sound && !forged && (excuse == noLimit || !wrong && !excuse.explains(r)):
		q.find("%v: the checker %q does not pass an honest build\n%s", q.episode, c, r.text)
	case r.passes:
		for _, id := range t.lucky {
			q.passed[id] = true
		}
		if c != byAudit {
			q.holdReport(c, r, t)
		}
	}
}

// holdAnswers holds a form of confirm that has no graph. It must refuse an input that it cannot explain.
func (q question) holdAnswers(c checker, r reply, excuse limit, ws *workspace, answers []*answer) {
	var report client.Confirmed
	if r.passes {
		must(0, json.Unmarshal(r.stdout, &report))
	}
	edited := slices.ContainsFunc(answers, func(a *answer) bool {
		data, isRunfile := a.inputs[binDir+"gen.runfiles/__main__/gen.txt"]
		return a.test && a.inputs[binDir+"app_test"] != ws.sources["app_test.sh"] || isRunfile && data != ws.sources["gen.txt"]
	})
	excuse = cmp.Or(excuse, noAnswers.when(len(answers) == 0), oldRunfile.when(edited), expanded.when(ws.templates))
	q.hold(c, r, excuse, func(l *ledger) truth {
		return l.ofAnswers(answers, q.order.TestsOnce).whole()
	})
	q.holdOutvoted(c, r, answers)
	q.holdBlame(c, r, report.Outvoted)
}

// askGates asks the forms of confirm that end a CI job. built says that Bazel has a result for each command.
func (q question) askGates(ws *workspace, built bool) {
	gate := q.line("confirm", "--key", q.key)
	named := q.gateOfIDs()
	isNamed := func(a *answer) bool {
		return slices.ContainsFunc(a.ids, func(id string) bool { return slices.Contains(q.ids, id) })
	}
	asks := []func(){
		func() {
			answers := slices.DeleteFunc(slices.Clone(ws.history), func(a *answer) bool { return a.ids == nil })
			clean := q.lie == noLie || q.tight && q.lie != packPanel // the tries before a packed panel have too few validators
			q.holdAnswers(bySince, q.gavel(append(gate, "--json", "--since", "24h")...), earlierLies.when(!clean), ws, answers)
		},
		func() {
			answers := slices.DeleteFunc(slices.Clone(ws.history), func(a *answer) bool { return !isNamed(a) })
			q.holdAnswers(byInvocation, q.gavel(append(named, "--json")...), noLimit, ws, answers)
		},
	}
	if built {
		asks = append(asks, func() {
			kept := slices.ContainsFunc(ws.commands(), func(r *rule) bool { return r.mnemonic == testRunner && !isNamed(ws.base[r]) })
			q.askGraph(ws, oldTest.when(kept))
		})
	}
	for _, i := range q.random.Perm(len(asks)) { // the first meets the answers that have no verdict yet
		asks[i]()
	}
}

// gateOfIDs returns the arguments of the gate for the ids that the user knows.
func (q question) gateOfIDs() []string {
	gate := q.line("confirm", "--key", q.key)
	for _, id := range q.ids {
		gate = append(gate, "--invocation", id)
	}
	return gate
}

// askGraph asks the gate with a graph, and returns its reply without --accept.
func (q question) askGraph(ws *workspace, excuse limit) reply {
	graph := filepath.Join(q.newDir(), "graph.json")
	writeFile(graph, ws.aquery())
	gate := slices.Concat(q.gateOfIDs(), []string{"--graph", graph}, ws.namedPaths())
	if ws.launchesForgery() {
		q.lies = append(slices.Clone(q.lies), forgedCode)
	}
	r := q.gavel(gate...)
	q.hold(byGraph, r, excuse, func(l *ledger) truth { return l.ofBuild(ws, q.order.TestsOnce, nil) })
	q.holdOutvoted(byGraph, r, slices.Collect(maps.Values(ws.base)))
	if q.culprit != nil { // an accepted target excuses its own outputs
		q.sound = q.verifiesAll() && q.demand <= int(q.order.Validators)
		q.hold(byGraph, q.gavel(append(gate, "--accept", q.culprit.label())...), excuse, func(l *ledger) truth { return l.ofBuild(ws, q.order.TestsOnce, q.culprit) })
	}
	forged := slices.DeleteFunc(ws.commands(), func(r *rule) bool { return ws.base[r].got == ws.base[r].right })
	if len(forged) > 0 && q.outvotes() { // but never a refuted result
		for _, r := range forged {
			gate = append(gate, "--accept", r.label())
		}
		q.hold(byGraph, q.gavel(gate...), notHonest, func(l *ledger) truth { return l.ofBuild(ws, q.order.TestsOnce, nil) })
	}
	return r
}

// askOfFile asks the checkers that begin with a file.
func (q question) askOfFile(file string, excuse limit) {
	q.askOfEvidence(file, excuse)
	q.askRebuild(file, excuse)
}

// askOfEvidence asks those checkers of a file that have no step built again.
func (q question) askOfEvidence(file string, excuse limit) {
	content := string(must(os.ReadFile(file)))
	whole := func(l *ledger) truth { return l.ofContent(file, content).whole() }
	args := q.line("verify", file, "--key", q.key)
	if q.demand > 0 {
		args = append(args, "--verbose") // the long report must give no chance either
	}
	q.hold(byFarm, q.gavel(args...), excuse, whole)

	proof := filepath.Join(q.newDir(), "app.proof")
	proved := q.gavel(q.line("prove", file, "-o", proof, "--key", q.key)...)
	if exists(proof) != proved.passes {
		q.find("%v: gavel prove must write a proof exactly if it passes\n%s", q.episode, proved.text)
	}
	if !proved.passes {
		q.writeProof(file, proof, "")
	}
	if exists(proof) {
		q.askOffline(byProof, excuse, whole, []string{file, "--proof", proof}, content, proof)
	} else {
		q.hold(byProof, proved, excuse, whole)
	}

	id, bundle := q.bundleOf(content)
	if bundle == "" {
		return
	}
	lastSteps := func(l *ledger) truth { return l.ofContent(file, content) } // a bundle has only the steps that the farm knows
	graph := filepath.Join(filepath.Dir(bundle), lineage.GraphFile)
	ofBundle := func(l *ledger) truth {
		t := lastSteps(l)
		if len(q.keys) > 1 && !exists(graph) { // a colleague's sound steps get no graph, so the report counts only "in this build"
			t.machines = l.ofLastStep(content).machines
		}
		return t
	}
	q.askOffline(byBundle, excuse, ofBundle, []string{bundle, file}, content, bundle)
	if q.demand == 0 {
		return
	}
	q.hold(byBuild, q.gavel(q.line("verify", id, file, "--key", q.key)...), cmp.Or(excuse, ofAColleague.when(len(q.keys) > 1)), lastSteps)
	must(0, os.RemoveAll(graph))
	lastStep := func(l *ledger) truth { return l.ofLastStep(content) }
	q.hold(byBare, q.gavel(q.line("verify", bundle, file)...), excuse, lastStep)
	q.hold(byBare, q.browse(bundle, content, new(q.farm.genesis.Digest())), excuse, lastStep)
}

// writeProof writes the farm's proof of a file without checking it, as a sender with a program of her own could. clone is
// the value of --source, or empty. It writes nothing if the farm has no proof.
func (e *episode) writeProof(file, proof, clone string) {
	ctx, cancel := e.usersContext()
	defer cancel()
	farm := e.connect(e.key)
	defer farm.Close()
	steps := imageless{lineageclient.Waiting(farm.Client, func(string) {})}
	r := &check.Request{Request: dossier.Request{File: file}}
	o := gather.Options{BazelPath: check.BazelPath(file)}
	if clone != "" {
		r.Checkout = must(check.OpenCheckout(ctx, clone))
		o.Committed = r.Checkout.Has
	} else {
		o.Name = filepath.Base(file)
		o.Head = gitcheckout.ReadHead(ctx, filepath.Dir(file)).Commit
	}
	sum := sha256.Sum256(must(os.ReadFile(file)))
	p, _, err := gather.File(ctx, steps, sum, o)
	if err != nil {
		return
	}
	if clone != "" {
		ofJob, _, err := r.FindJob(ctx, steps, p, build.ID{})
		p = cmp.Or(must(ofJob, err), p)
		p.Commit = r.Checkout.Commit
	}
	writeFile(proof, string(must(lineage.Encode(check.Narrow(p, sum)))))
}

// imageless is a farm whose jobs name no image, as those of the scenes.
type imageless struct{ *lineageclient.Farm }

// AddImages implements check.JobFarm.
func (imageless) AddImages(context.Context, *lineage.Proof) error { return nil }

// askRebuild asks gavel confirm FILE, which always has a demand.
func (q question) askRebuild(file string, excuse limit) {
	content := string(must(os.ReadFile(file)))
	q.sound = q.sound || q.lie == noLie // it has the steps built again that sampling has left out
	q.demand = cmp.Or(q.demand, int(q.order.Validators))
	r := q.gavel(q.line("confirm", file, "--key", q.key)...)
	q.hold(byRebuild, r, excuse, func(l *ledger) truth { return l.ofContent(file, content).whole() })
}

// askOffline asks gavel verify and the browser about evidence. It also asks as a reader who trusts another farm, or
// names none. The evidence is then a stranger's.
func (q question) askOffline(c checker, excuse limit, truthOf func(*ledger) truth, args []string, content, evidence string) {
	args = q.line("verify", args...)
	own := q.farm.genesis.Digest()
	var r reply
	if q.random.IntN(2) == 0 {
		r = q.gavel(args...)
	} else {
		r = q.trusting("", append(args, "--cluster", q.cluster())...)
	}
	q.hold(c, r, excuse, truthOf)
	q.hold(byBrowser, q.browse(evidence, content, &own), cmp.Or(excuse, noWorkspace.when(q.needsSources)), truthOf)
	if r.passes && q.lie == noLie && q.demand == 0 {
		q.lies = []lie{stranger}
		q.hold(c, q.trusting(q.other, args...), notHonest, strangers)
		q.hold(c, q.trusting("", args...), notHonest, strangers)
		q.hold(byBrowser, q.browse(evidence, content, &q.otherCluster), notHonest, strangers)
		q.hold(byBrowser, q.browse(evidence, content, nil), notHonest, strangers)
	}
}

func strangers(*ledger) truth { return truth{faults: []string{"the reader has not named this farm"}} }

// trusting runs gavel for a reader whose GAVEL_FARM is another directory, or empty. The simulated farm is a trial
// farm, so that reader must allow it.
func (w *world) trusting(farm string, args ...string) reply {
	must(0, os.Setenv(dossier.AllowTrialVariable, "1"))
	defer func() { must(0, os.Unsetenv(dossier.AllowTrialVariable)) }()
	must(0, os.Setenv(farmdir.FarmVariable, farm))
	defer func() { must(0, os.Setenv(farmdir.FarmVariable, w.own)) }()
	return w.gavel(args...)
}

// bundleOf saves the attestations of the last build in which a worker got a content, and returns that build's id and
// its summary. Both are empty if there is no such build, or if that build has no result.
func (q question) bundleOf(content string) (id, summary string) {
	var last build.ID
	q.ledger.change(func() { last = q.ledger.lastBuild[content] })
	if last == (build.ID{}) {
		return "", ""
	}
	id = hex.EncodeToString(last[:])
	var said reply
	for _, key := range q.keys {
		dir := q.newDir()
		said = q.gavel("download", id, "--inputs", dir, "--key", key)
		if summary := filepath.Join(dir, client.AttestationsDir, dossier.FileSummary); exists(summary) {
			return id, summary
		}
	}
	if q.sound {
		q.find("%v: an honest build has no bundle\n%s", q.episode, said.text)
	}
	return "", ""
}

// browse drops a file and the directory of its evidence on the checker's page. cluster is the id that the reader enters.
func (q question) browse(evidence, content string, cluster *build.ID) reply {
	given := &dossier.Given{Bundle: filepath.Base(evidence), File: strings.NewReader(content), Cluster: cluster, Validators: q.demand, Parts: map[string]io.ReaderAt{}}
	given.FromFarm, given.OnThisMachine = cluster != nil, true // only its owner counts the workers of a trial farm
	for _, entry := range must(os.ReadDir(filepath.Dir(evidence))) {
		if entry.Type().IsRegular() {
			given.Parts[entry.Name()] = strings.NewReader(string(must(os.ReadFile(filepath.Join(filepath.Dir(evidence), entry.Name())))))
		}
	}
	a, err := webreport.Check(given)
	if err != nil {
		return reply{text: err.Error()}
	}
	return reply{passes: a.Verdict == requirement.Verified, text: fmt.Sprintf("%s, with %s\n%s\n%s", a.Title, given.Bundle, strings.Join(a.Lines, "\n"), a.Report)}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
