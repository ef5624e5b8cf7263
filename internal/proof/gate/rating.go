package gate

import (
	"fmt"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
)

// rating says how well a node is explained. A way is as bad as the worst node that it needs, and a node as good as its best way.
type rating uint8

const (
	ratedConfirmed rating = iota
	ratedUnconfirmed
	ratedUnknown
	ratedRefuted
	ratedStale // the way is that of an earlier build, so it explains nothing
)

// progress says how far a node has come.
type progress uint8

const (
	unrated progress = iota
	beingRated
	rated
	reported
)

// rate sets the rating and the best way of a node, and of all nodes below it.
func (d *descent) rate(n *node) rating {
	if n.progress != unrated {
		return n.rating
	}
	n.progress = beingRated
	for _, w := range n.ways {
		if r := d.rateWay(n, w); n.best == nil || r < n.rating || r == n.rating && w.machines() > n.best.machines() {
			n.best = w
			n.rating = r
		}
	}
	switch {
	case n.doubted != nil && n.doubted.Refuted:
		n.rating = ratedRefuted
	case n.doubted != nil || n.unknown != nil:
		n.rating = max(n.rating, ratedUnknown)
	case n.disputed != nil && !d.Shipment.excuses(n.action.target, NotReproducible):
		n.rating = max(n.rating, ratedUnconfirmed)
	}
	n.progress = rated
	return n.rating
}

// machines returns how many machines vouch for the way's own step.
func (w *way) machines() int {
	if w.step == nil {
		return 0
	}
	return w.step.Assurance.Count.Machines
}

func (d *descent) rateWay(n *node, w *way) rating {
	if !w.fresh() {
		return ratedStale
	}
	r := ratedConfirmed
	switch flaw := d.flawOf(n, w); {
	case flaw.Kind == Refuted:
		r = ratedRefuted
	case flaw.Kind != 0 && !d.Shipment.excuses(n.action.target, flaw.Kind):
		r = ratedUnconfirmed
	}
	for _, need := range w.needs {
		if need.progress == beingRated { // steps of different builds may need each other's outputs
			w.stale = "from its own output"
			return ratedStale
		}
		r = max(r, d.rate(need))
	}
	return r
}

// flawOf returns what is wrong with the command of a way itself. The Kind is 0 if nothing is.
func (d *descent) flawOf(n *node, w *way) Finding {
	if n.action == nil {
		return Finding{}
	}
	f := Finding{Step: w.step, Target: n.action.target, Outputs: []string{n.path}}
	switch {
	case w.copied:
	case w.step == nil && n.mapped:
		f.Kind = Local
		f.Why = "the farm built it under Bazel's path mapping, and the gate cannot compare such steps with the graph"
		f.mapped = true
	case w.step == nil:
		f.Kind = Local
		f.Why = "no worker made it, so Bazel ran its command locally, or took it from a disk cache or an upload"
	case n.action.test(): // its answer is judged already
	default:
		if f.Lacks = w.step.Assurance.Meets(d.strict()); f.Lacks != nil {
			f.Kind = kindOf(f.Lacks)
		} else if w.uncompared && d.Shipment.run != nil {
			f.Kind = Outdated
			f.Why = "it is from an earlier build, and the graph lacks a part of its command"
		}
	}
	return f
}

// reportOn reports the flaws along the best ways below a rated node. It sets n.cause to the worst of them.
func (d *descent) reportOn(n *node) {
	if n.progress == reported {
		return
	}
	n.progress = reported
	if n.action != nil {
		d.commands[n.action] = true
	}
	if n.unknown != nil {
		d.incomplete(n.unknown)
	}
	if n.missing != nil {
		d.repairs.ask(n.missing)
	}
	switch {
	case n.doubted != nil:
		d.reportDoubted(n)
	case n.action != nil && n.action.test() && (n.best.step == nil || n.rating == ratedStale):
		d.reportTestWithoutRun(n)
	case !n.best.fresh():
		d.reportStale(n)
	default:
		d.reportWay(n)
	}
}

func (d *descent) reportWay(n *node) {
	for _, need := range n.best.needs {
		d.reportOn(need)
		if need.cause != nil && (n.cause == nil || need.cause.Kind == Refuted && n.cause.Kind != Refuted) {
			n.cause = need.cause
		}
	}
	if s := n.best.step; s != nil && !n.action.test() { // a test is counted as an answer
		d.countStep(s)
	}
	if n.best.uncompared && d.Shipment.run == nil { // a run has a finding instead
		d.report.Uncompared++
	}
	below := n.cause
	flaw := d.flawOf(n, n.best)
	if n.disputed != nil && flaw.Kind != Refuted && flaw.Kind != NotReproducible {
		flaw.Kind = NotReproducible
		flaw.Step = stepOf(n, n.disputed)
	}
	if flaw.Kind != 0 {
		d.addCause(n, flaw)
	}
	if below != nil && n.cause == below && flaw.Step != nil {
		flaw.Kind = below.Kind
		flaw.Lacks = below.Lacks
		flaw.With = below.Outputs[0]
		d.add(flaw)
	}
}

// addCause reports a flaw of a node's own command, unless the record of answers has shown it.
func (d *descent) addCause(n *node, f Finding) {
	if blamed := d.blamed[n.action]; blamed == 0 || f.Kind == Refuted && blamed != Refuted {
		d.add(f)
	}
	if !d.Shipment.excuses(f.Target, f.Kind) && (n.cause == nil || n.cause.Kind != Refuted) {
		n.cause = &f
	}
}

// reportDoubted reports a file that equals a doubtful answer of an earlier invocation. A confirmed step may have made the same bytes,
// but a disk cache may as well have kept the answer.
func (d *descent) reportDoubted(n *node) {
	if !n.doubted.Refuted {
		d.incomplete(fmt.Errorf("%s equals an answer that has no verdict yet: try again later", n.path))
		return
	}
	const why = "it equals a refuted answer that your team got earlier, and this id has no confirmed answer for it"
	d.addCause(n, Finding{Kind: Refuted, Step: stepOf(n, n.doubted), Target: n.action.target, Outputs: []string{n.path}, Why: why})
}

// stepOf returns what the farm says about the step of an earlier answer for a node.
func stepOf(n *node, p *lineage.Producer) *walk.Step {
	return &walk.Step{Step: p.Step, Checked: lineage.Checked{Assurance: p.Assurance}, Recipe: &lineage.Recipe{Argv: n.action.argv}}
}

func (d *descent) reportTestWithoutRun(n *node) {
	test := n.action
	if !d.Shipment.excuses(test.target, Local) || n.best.step != nil {
		d.incomplete(d.noRunOf(test))
		if d.Shipment.run != nil || len(test.staysLocal()) > 0 {
			d.repairs.noteLocal(test)
		}
		return
	}
	if d.blamed[test] == 0 {
		d.report.Excused[test.target]++
	}
	for _, need := range n.best.needs {
		d.reportOn(need)
	}
}

func (d *descent) noRunOf(test *action) error {
	if d.Shipment.run != nil {
		return fmt.Errorf("the farm has no passed run of the test %s, so Bazel ran it locally. Send it to the farm, or give --accept %[1]s", test.target)
	}
	return fmt.Errorf("the farm's record has no passed run of the test %s with today's inputs. It failed, or Bazel did not run it, ran it locally, or kept its result from a "+
		"build with another id. gavel bazel test runs and checks the right tests. Or run it with this id and --nocache_test_results, leave it out of the query, or give --accept %[1]s", test.target)
}

// reportStale reports a file whose steps are all those of earlier builds.
func (d *descent) reportStale(n *node) {
	how := staleness(n.best)
	if n.action == nil { // a file that Bazel wrote, or linked to
		d.incomplete(fmt.Errorf("a named file or an input was built %s: build again, and give bazel aquery the flags of the build", how))
		return
	}
	why := "the farm built it only " + how + ", so the file is old, or a local command made it"
	if n.best.stale != "" && n.best.step != nil && d.answered[n.best.step.Action] && d.Shipment.run == nil {
		why = "the farm built it only " + how + ", so the file is old, or the query lacks a flag of the build"
	}
	d.askBelow(n.action)
	d.addCause(n, Finding{Kind: Outdated, Target: n.action.target, Outputs: []string{n.path}, Why: why})
}

// staleness says how a way differs from today's workspace or graph.
func staleness(w *way) string {
	for _, need := range w.needs {
		if w.stale == "" && need.stale {
			return staleness(need.ways[0])
		}
	}
	return w.stale
}
