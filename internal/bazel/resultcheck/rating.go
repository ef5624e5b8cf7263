package resultcheck

import (
	"cmp"
	"fmt"

	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
)

// rating says how well the origin of a node is confirmed; higher is worse. A derivation has the worst rating of its
// inputs, and a node has the rating of its best derivation.
type rating uint8

const (
	ratedConfirmed rating = iota
	ratedLog              // all steps are confirmed, but a file is a declared log
	ratedUnconfirmed
	ratedUnknown
	ratedRefuted
	ratedStale // the derivation is that of an earlier build, so it explains nothing
)

// progress records whether a node has been rated and reported yet.
type progress uint8

const (
	unrated progress = iota
	beingRated
	rated
	reported
)

// rate sets the rating and the best derivation of a node, and of all nodes below it.
func (g *graphWalk) rate(n *node) rating {
	if n.progress != unrated {
		return n.rating
	}
	n.progress = beingRated
	for _, d := range n.derivations {
		if r := g.rateDerivation(n, d); n.best == nil || r < n.rating || r == n.rating && d.machines() > n.best.machines() {
			n.best = d
			n.rating = r
		}
	}
	switch {
	case n.doubted != nil && n.doubted.Refuted:
		n.rating = ratedRefuted
	case n.doubted != nil || n.unknown != nil:
		n.rating = max(n.rating, ratedUnknown)
	case n.disputed != nil && !g.Shipment.excuses(n.action.target, NotReproducible):
		n.rating = max(n.rating, ratedUnconfirmed)
	}
	n.progress = rated
	return n.rating
}

// machines returns how many machines vouch for the derivation's own step.
func (d *derivation) machines() int {
	if d.step == nil {
		return 0
	}
	return d.step.Assurance.Count.Machines
}

func (g *graphWalk) rateDerivation(n *node, d *derivation) rating {
	if !d.fresh() {
		return ratedStale
	}
	r := ratedConfirmed
	switch flaw := g.flawOf(n, d); {
	case flaw.Kind == Refuted:
		r = ratedRefuted
	case flaw.Kind == 0 || g.Shipment.excuses(n.action.target, flaw.Kind):
	case flaw.Kind == Log:
		r = ratedLog
	default:
		r = ratedUnconfirmed
	}
	for _, need := range d.needs {
		if need.progress == beingRated { // steps of different builds may need each other's outputs
			d.stale = "from its own output"
			return ratedStale
		}
		r = max(r, g.rate(need))
	}
	return r
}

// flawOf returns the finding about a derivation's own command, without regard to its inputs. The Kind is 0 if the
// command is confirmed.
func (g *graphWalk) flawOf(n *node, d *derivation) Finding {
	if n.action == nil {
		return Finding{}
	}
	f := Finding{Step: d.step, Target: n.action.target, Outputs: []string{n.path}}
	switch {
	case d.copied:
	case d.step == nil && n.mapped:
		f.Kind = Local
		f.Why = "the farm built it under Bazel's path mapping, and the gate cannot compare such steps with the graph"
		f.mapped = true
	case d.step == nil:
		f.Kind = Local
		f.Why = "no worker made it, so Bazel ran its command locally, or took it from a disk cache or an upload"
	case n.action.test(): // its answer is judged already
	default:
		if f.Lacks = g.lacks(d.step.Assurance); f.Lacks != nil {
			f.Kind = kindOf(f.Lacks)
		} else if d.log {
			f.Kind = Log
		} else if d.uncompared && g.Shipment.run != nil {
			f.Kind = Outdated
			f.Why = "it is from an earlier build, and the graph lacks a part of its command"
		}
	}
	return f
}

// reportOn reports the flaws of a rated node and of its inputs, following the best derivation of each. It sets n.cause
// to the worst flaw.
func (g *graphWalk) reportOn(n *node) {
	if n.progress == reported {
		return
	}
	n.progress = reported
	if n.action != nil {
		g.commands[n.action] = true
	}
	if n.unknown != nil {
		g.incomplete(n.unknown)
	}
	if n.missing != nil {
		g.repairs.ask(n.missing)
	}
	switch {
	case n.doubted != nil:
		g.reportDoubted(n)
	case n.action != nil && n.action.test() && (n.best.step == nil || n.rating == ratedStale):
		g.reportTestWithoutRun(n)
	case !n.best.fresh():
		g.reportStale(n)
	default:
		g.reportDerivation(n)
	}
}

func (g *graphWalk) reportDerivation(n *node) {
	for _, need := range n.best.needs {
		g.reportOn(need)
		if need.cause != nil && (n.cause == nil || need.cause.Kind == Refuted && n.cause.Kind != Refuted) {
			n.cause = need.cause
		}
	}
	if s := n.best.step; s != nil && !n.action.test() { // a test is counted as an answer
		g.countStep(s)
	}
	if n.best.uncompared && g.Shipment.run == nil { // a run has a finding instead
		g.report.Uncompared++
	}
	below := n.cause
	flaw := g.flawOf(n, n.best)
	if n.disputed != nil && flaw.Kind != Refuted && flaw.Kind != NotReproducible {
		flaw.Kind = NotReproducible
		flaw.Step = stepOf(n, n.disputed)
	}
	if flaw.Kind == Log {
		flaw.Why = g.Shipment.whyNoLog(n.path)
	}
	if flaw.Kind != 0 {
		g.addCause(n, flaw)
	}
	if below != nil && n.cause == below && flaw.Step != nil {
		flaw.Kind = below.Kind
		flaw.Lacks = below.Lacks
		flaw.With = below.Outputs[0]
		g.add(flaw)
	}
}

// addCause reports a flaw of a node's own command, unless the check of the answers has reported it already.
func (g *graphWalk) addCause(n *node, f Finding) {
	if blamed := g.blamed[n.action]; blamed == 0 || f.Kind == Refuted && blamed != Refuted {
		g.add(f)
	}
	if !g.Shipment.excuses(f.Target, f.Kind) && (n.cause == nil || n.cause.Kind != Refuted) {
		n.cause = &f
	}
}

// reportDoubted reports a file that equals a refuted or undecided answer of an earlier invocation. A confirmed step may
// have made the same bytes, but the file may also be that answer, kept by a disk cache.
func (g *graphWalk) reportDoubted(n *node) {
	if !n.doubted.Refuted {
		g.incomplete(fmt.Errorf("%s equals an answer that has no verdict yet: try again later", n.path))
		return
	}
	const why = "it equals a refuted answer that your team got earlier, and this id has no confirmed answer for it"
	g.addCause(n, Finding{Kind: Refuted, Step: stepOf(n, n.doubted), Target: n.action.target, Outputs: []string{n.path}, Why: why})
}

// stepOf returns the farm's unverified description of the step behind an earlier answer for a node.
func stepOf(n *node, p *lineage.Producer) *gather.Step {
	return &gather.Step{Step: p.Step, Checked: lineage.Checked{Assurance: p.Assurance}, Recipe: &lineage.Recipe{Argv: n.action.argv}}
}

func (g *graphWalk) reportTestWithoutRun(n *node) {
	test := n.action
	if n.best.step != nil {
		n.staleRun = cmp.Or(staleness(n.best), n.staleRun)
	}
	accepted := g.Shipment.excuses(test.target, Local) && n.best.step == nil
	if !accepted && n.staleRun != "" && g.Shipment.run != nil {
		g.incomplete(fmt.Errorf("the farm has no passed run of the test %s with today's inputs: it was built %s", test.target, n.staleRun))
		g.repairs.ask(test)
		return
	}
	if !accepted {
		g.incomplete(g.noRunOf(test))
		if g.Shipment.run != nil || len(test.staysLocal()) > 0 {
			g.repairs.noteLocal(test)
		}
		return
	}
	if g.blamed[test] == 0 {
		g.report.Excused[test.target]++
	}
	for _, need := range n.best.needs {
		g.reportOn(need)
	}
}

func (g *graphWalk) noRunOf(test *action) error {
	if g.Shipment.run != nil {
		return fmt.Errorf("the farm has no passed run of the test %s, so Bazel ran it locally. Send it to the farm, or give --accept %[1]s", test.target)
	}
	return fmt.Errorf("the farm's record has no passed run of the test %s with today's inputs. It failed, or Bazel did not run it, ran it locally, or kept its result from a "+
		"build with another id. gavel bazel test runs and checks the right tests. Or run it with this id and --nocache_test_results, leave it out of the query, or give --accept %[1]s", test.target)
}

// reportStale reports a file that the farm made only in earlier builds, from other inputs or with another command.
func (g *graphWalk) reportStale(n *node) {
	how := staleness(n.best)
	if n.action == nil { // a file that Bazel wrote, or linked to
		g.incomplete(fmt.Errorf("a named file or an input was built %s: build again, and give bazel aquery the flags of the build", how))
		return
	}
	why := "the farm built it only " + how + ", so the file is old, or a local command made it"
	if n.best.stale != "" && n.best.step != nil && g.answered[n.best.step.Action] && g.Shipment.run == nil {
		why = "the farm built it only " + how + ", so the file is old, or the query lacks a flag of the build"
	}
	g.askBelow(n.action)
	g.addCause(n, Finding{Kind: Outdated, Target: n.action.target, Outputs: []string{n.path}, Why: why})
}

// staleness says how a derivation differs from the current workspace or graph.
func staleness(d *derivation) string {
	for _, need := range d.needs {
		if d.stale == "" && need.stale {
			return staleness(need.derivations[0])
		}
	}
	return d.stale
}
