package gate

import (
	"context"
	"fmt"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
)

// The descent goes from the shipped files and the tests down to the sources. It gathers the ways in which each file may have come about,
// and judges none of them: rating.go does. The graph says which action makes a path. The evidence of a step says which bytes it read.

// node is something that needs an explanation: a file with its content, a test, or a group of these.
type node struct {
	content
	// action is the command that the graph has for the file or the test. It is nil for any other node.
	action *action
	// whole says that the content is all that the command wrote below its path.
	whole bool
	past  bool   // see reading.past
	ways  []*way // one is enough
	// doubted is an answer with this content that the caller's team got, and that is refuted or has no verdict.
	doubted *lineage.Producer
	// unknown says why the gate cannot tell where the node comes from.
	unknown error

	// stale says that the node is no command, and that its only way is not fresh.
	stale bool

	// rating.go sets these.
	progress progress
	rating   rating
	best     *way
	cause    *Finding // the worst one at or below the node
}

// way is one explanation of a node.
type way struct {
	step  *walk.Step // nil for a group, for an action of Bazel's own, and for a command that no step ran
	needs []*node    // all of them
	// stale, unless empty, says how the way differs from today's workspace or graph. It follows the words "it was built".
	stale string
}

// fresh reports whether neither the way nor a directory of its inputs is stale. It looks at no other command.
func (w *way) fresh() bool {
	return w.stale == "" && !slices.ContainsFunc(w.needs, func(n *node) bool { return n.stale })
}

type descent struct {
	*judge
	*Shipment
	recorded map[string][]*walk.Step // the steps of the answers, by the path of each output
	outputs  map[*walk.Step]outputs
	nodes    map[any]*node
	commands map[*action]bool // those on the best ways
	open     []*node          // commands whose ways are not gathered yet
}

// judgeShipment reports each command below the shipment that lacks a confirmed step.
func (j *judge) judgeShipment(ctx context.Context, twins []*walk.Step) {
	d := &descent{judge: j, Shipment: j.Shipment, recorded: map[string][]*walk.Step{}, outputs: map[*walk.Step]outputs{}, nodes: map[any]*node{}, commands: map[*action]bool{}}
	for _, s := range twins {
		d.record(s)
	}
	testRuns := map[*action][]*walk.Step{}
	for _, a := range j.Answers {
		s := j.survey.Step(a.Step)
		if s == nil {
			continue
		}
		d.record(s)
		if test := d.graph.actionOf(s.Recipe.Outputs); test != nil && test.test() && s.Recipe.Test {
			testRuns[test] = append(testRuns[test], s)
		}
	}
	all := new(way)
	for _, f := range d.files {
		all.need(d.generated(f.artifact, f.content, reading{}))
	}
	for _, test := range d.graph.tests {
		all.need(d.test(test, testRuns[test]))
	}
	if err := d.gather(ctx); err != nil {
		j.incomplete(err)
		return
	}
	for _, n := range all.needs {
		d.rate(n)
		d.reportOn(n)
	}
	j.report.Commands = len(d.commands)
}

func (d *descent) record(s *walk.Step) {
	if d.outputs[s] != nil {
		return
	}
	for name := range d.outputsOf(s) {
		d.recorded[name] = append(d.recorded[name], s)
	}
}

// test returns the node of a test. Only the record of answers can explain it, because a test leaves no file that names its step.
func (d *descent) test(test *action, runs []*walk.Step) *node {
	n := &node{content: content{path: test.logDir()}, action: test}
	for _, s := range runs {
		if w := d.wayOf(n, s); w.fresh() {
			n.ways = append(n.ways, w)
		}
	}
	switch {
	case len(n.ways) > 0:
	case d.excuses(test.target, Local):
		n.ways = []*way{d.withoutStep(test)}
	default:
		n.ways = []*way{{}}
	}
	return n
}

// gather finds the ways of all open nodes, and of the nodes below them. It asks the farm once for each level that the record lacks.
func (d *descent) gather(ctx context.Context) error {
	for len(d.open) > 0 {
		var unexplained []*node
		for len(d.open) > 0 {
			n := d.open[0]
			d.open = d.open[1:]
			if !d.explainByRecord(n) {
				unexplained = append(unexplained, n)
			}
		}
		if err := d.explainByFarm(ctx, unexplained); err != nil {
			return err
		}
	}
	return nil
}

// explainByRecord adds the ways that the invocation's own answers give. It reports whether one is a confirmed run of today's command.
func (d *descent) explainByRecord(n *node) (enough bool) {
	var steps []*walk.Step
	for _, o := range n.names() {
		steps = append(steps, d.recorded[o.Path]...)
	}
	d.addWays(n, steps)
	return slices.ContainsFunc(n.ways, func(w *way) bool {
		return w.fresh() && !d.otherCommand(n, w.step) && w.step.Assurance.Meets(assurance.Strict()) == nil
	})
}

// explainByFarm adds the ways that the farm's index gives, for files from an earlier build or from a disk cache.
func (d *descent) explainByFarm(ctx context.Context, nodes []*node) error {
	if len(nodes) == 0 {
		return nil
	}
	var names []lineage.Output
	for _, n := range nodes {
		names = append(names, n.names()...)
	}
	found, err := d.farm.Makers(ctx, names)
	if err != nil {
		return err
	}
	if silent := d.farm.SilentCoordinator(); silent != "" && d.Provisional {
		d.incomplete(fmt.Errorf("%s is not among the invocation's answers, and %s does not say whether it gave a refuted answer with that file: start that coordinator, or run bazel clean and build again", nodes[0].path, silent))
	}
	makers := map[lineage.Output][]lineage.Producer{}
	var delivered []lineage.Step
	for _, p := range found {
		makers[p.Output()] = append(makers[p.Output()], p)
		if p.Readable && !doubtful(p) {
			delivered = append(delivered, p.Step)
		}
	}
	if err := d.survey.Add(ctx, delivered); err != nil {
		return err
	}
	for _, n := range nodes {
		d.explainBy(n, makers)
	}
	return nil
}

func doubtful(p lineage.Producer) bool { return p.Refuted || p.Assurance.Verdict == assurance.Pending }

func (d *descent) explainBy(n *node, makers map[lineage.Output][]lineage.Producer) {
	var steps []*walk.Step
	for _, name := range n.names() {
		for _, p := range makers[name] {
			switch {
			case doubtful(p) && p.Own && (n.doubted == nil || p.Refuted):
				n.doubted = &p
			case !doubtful(p) && p.Readable:
				steps = append(steps, d.survey.Step(p.Step))
			}
		}
	}
	recorded := len(n.ways)
	d.addWays(n, steps)
	for _, w := range n.ways[recorded:] { // a recorded step may differ, because the query may lack a flag of the build
		if d.otherCommand(n, w.step) {
			w.stale = "by another command than the graph has"
		}
	}
	accepted := d.excuses(n.action.target, Local)
	if len(n.ways) == 0 || accepted && !slices.ContainsFunc(n.ways, (*way).fresh) {
		n.ways = []*way{d.withoutStep(n.action)}
	}
}

// addWays adds a way for each step that made the node's content.
func (d *descent) addWays(n *node, steps []*walk.Step) {
	tried := map[*walk.Step]bool{}
	for _, w := range n.ways {
		tried[w.step] = true
	}
	for _, s := range steps {
		if tried[s] {
			continue
		}
		tried[s] = true
		if linked, ok := d.outputsOf(s).have(n); ok {
			w := d.wayOf(n, s)
			for _, c := range linked {
				w.need(d.input(c, reading{past: n.past}))
			}
			n.ways = append(n.ways, w)
		}
	}
}

// withoutStep returns the way of an action that ran on the client's machine. Only the graph tells its inputs.
func (d *descent) withoutStep(a *action) *way {
	w := new(way)
	for _, set := range a.inputs {
		w.needs = append(w.needs, d.depset(set))
	}
	return w
}
