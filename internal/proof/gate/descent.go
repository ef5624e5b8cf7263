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
	// disputed is such an answer whose build ended as not reproducible. Colluders on a panel can give a forgery that verdict.
	disputed *lineage.Producer
	// unknown says why the gate cannot tell where the node comes from.
	unknown error
	// missing is the action whose output Bazel has not downloaded, if that is the reason.
	missing *action
	// mapped says that the farm has made the content only under Bazel's path mapping.
	mapped bool

	// stale says that the node is no command, and that its only way is not fresh.
	stale bool
	// old are the inputs in a pruned step's directory that the disk does not show to be today's.
	old    []content
	opened bool // its ways are gathered, or will be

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
	// uncompared says that the graph lacks a part of the step's command.
	uncompared bool
	// copied says that Bazel has copied the needed file locally.
	copied bool
}

// fresh reports whether neither the way nor a directory of its inputs is stale. It looks at no other command.
func (w *way) fresh() bool {
	return w.stale == "" && !slices.ContainsFunc(w.needs, func(n *node) bool { return n.stale })
}

type descent struct {
	*judge
	recorded map[string][]*walk.Step // the steps of the answers, by the path of each output
	answered map[lineage.Sum]bool    // the actions of the answers
	outputs  map[*walk.Step]outputs
	nodes    map[any]*node
	commands map[*action]bool                 // those on the best ways
	dirs     map[lineage.Sum]map[string]entry // the steps' input directories
	unread   []prunedWay                      // ways that wait for their lists of headers
	open     []*node                          // commands whose ways are not gathered yet
}

// judgeShipment reports each command below the shipment that lacks a confirmed step.
func (j *judge) judgeShipment(ctx context.Context, twins []*walk.Step) {
	d := &descent{
		judge: j, recorded: map[string][]*walk.Step{}, outputs: map[*walk.Step]outputs{}, nodes: map[any]*node{}, commands: map[*action]bool{},
		dirs: map[lineage.Sum]map[string]entry{}, answered: map[lineage.Sum]bool{},
	}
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
		d.answered[s.Action] = true
		if test := d.Shipment.graph.actionOf(s.Recipe.Outputs); test != nil && test.test() && s.Recipe.Test && (a.Early != nil || !s.Assurance.Failed) {
			testRuns[test] = append(testRuns[test], s)
		}
	}
	all := new(way)
	shipped := map[*node]*artifact{}
	for _, f := range d.Shipment.files {
		n := d.generated(f.artifact, f.content, reading{})
		shipped[n] = f.artifact
		all.need(n)
	}
	for _, a := range d.Shipment.absent {
		all.need(d.current(a))
	}
	for _, test := range d.Shipment.tests {
		all.need(d.test(test, testRuns[test]))
	}
	for _, n := range all.needs {
		d.openBelow(&way{needs: []*node{n}}) // each alone, because one that is stale must not hide the others
	}
	if err := d.gather(ctx); err != nil {
		j.incomplete(err)
		return
	}
	for _, n := range all.needs {
		d.rate(n)
		d.reportOn(n)
		if a := shipped[n]; a != nil && n.action == nil && n.rating == ratedStale {
			d.repairs.ask(a.maker)
		}
	}
	for _, f := range d.Shipment.flaws {
		d.add(f)
	}
	for _, err := range d.Shipment.omitted {
		d.incomplete(err)
	}
	d.repairs.Ask = append(d.repairs.Ask, d.Shipment.wrongOwnFiles...)
	j.report.Commands = len(d.commands)
	j.incomplete(d.Shipment.disk.err)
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
// runs are those of which Bazel was told that they passed.
func (d *descent) test(test *action, runs []*walk.Step) *node {
	n := &node{content: content{path: test.logDir()}, action: test}
	for _, s := range runs {
		if w := d.wayOf(n, s); w.fresh() {
			n.ways = append(n.ways, w)
		}
	}
	switch {
	case len(n.ways) > 0:
	case d.Shipment.excuses(test.target, Local):
		n.ways = []*way{d.withoutStep(test)}
	default:
		n.ways = []*way{{}}
	}
	return n
}

// openBelow queues the commands that a way needs. A stale way explains nothing, so the steps of earlier builds below it are left alone.
func (d *descent) openBelow(ways ...*way) {
	for _, w := range ways {
		if !w.fresh() {
			continue
		}
		for _, n := range w.needs {
			if n.opened {
				continue
			}
			n.opened = true
			if len(n.ways) == 0 {
				d.open = append(d.open, n)
			}
			d.openBelow(n.ways...)
		}
	}
}

// gather finds the ways of all open nodes, and of the nodes below them. It asks the farm once for each level that the record lacks.
func (d *descent) gather(ctx context.Context) error {
	for len(d.open) > 0 {
		var unexplained []*node
		for len(d.open) > 0 {
			level := d.open
			d.open = nil
			unexplained = append(unexplained, d.explainByRecord(ctx, level)...)
		}
		if err := d.explainByFarm(ctx, unexplained); err != nil {
			return err
		}
	}
	return nil
}

// explainByRecord adds the ways that the invocation's own answers give. It returns the nodes for which none of these is a confirmed
// run of today's command.
func (d *descent) explainByRecord(ctx context.Context, nodes []*node) (unexplained []*node) {
	for _, n := range nodes {
		var steps []*walk.Step
		for _, o := range n.names() {
			steps = append(steps, d.recorded[o.Path]...)
		}
		d.addWays(n, steps)
	}
	d.readHeaders(ctx)
	for _, n := range nodes {
		d.openBelow(n.ways...)
		explains := func(w *way) bool {
			return w.fresh() && !w.uncompared && w.step.Assurance.Meets(d.strict()) == nil
		}
		if !slices.ContainsFunc(n.ways, explains) {
			unexplained = append(unexplained, n)
		}
	}
	return unexplained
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
	d.readHeaders(ctx)
	if err := d.findPathMapping(ctx, nodes); err != nil {
		return err
	}
	for _, n := range nodes {
		if copied := d.asCopy(n); copied != nil {
			n.ways = append(n.ways, copied)
		}
		accepted := d.Shipment.excuses(n.action.target, Local)
		if len(n.ways) == 0 || accepted && !slices.ContainsFunc(n.ways, (*way).fresh) {
			n.ways = []*way{d.withoutStep(n.action)}
		}
		d.openBelow(n.ways...)
	}
	return nil
}

func doubtful(p lineage.Producer) bool { return p.Refuted || p.Assurance.Verdict == assurance.Pending }

func (d *descent) explainBy(n *node, makers map[lineage.Output][]lineage.Producer) {
	var steps []*walk.Step
	for _, name := range n.names() {
		for _, p := range makers[name] {
			disputed := p.Own && p.Assurance.Verdict == assurance.NotReproducible && !p.Assurance.Withdrawn
			if disputed {
				n.disputed = &p
			}
			switch {
			case doubtful(p) && disputed:
			case doubtful(p) && p.Own && (n.doubted == nil || p.Refuted):
				n.doubted = &p
			case !doubtful(p) && p.Readable:
				steps = append(steps, d.survey.Step(p.Step))
			}
		}
	}
	d.addWays(n, steps)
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
