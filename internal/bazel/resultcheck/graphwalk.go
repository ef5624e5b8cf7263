package resultcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
)

// The graph walk goes from the shipped files and the tests down to the sources. It collects the possible derivations of each file,
// and judges none of them: rating.go does. The graph says which action makes a path. The evidence of a step says which bytes it read.

// node is an item whose origin the gate must trace: a file with its content, a test, or a group of files and tests.
type node struct {
	content
	// action is the command that the graph has for the file or the test. It is nil for any other node.
	action *action
	// whole is true if the content is everything that the command wrote below its path, and not only some of the files.
	whole       bool
	past        bool          // see inputMode.past
	derivations []*derivation // one is enough
	// doubted is an earlier answer with this content that the caller's team received, and that is refuted or has no verdict
	// yet.
	doubted *lineage.Producer
	// disputed is an earlier answer with this content that the caller's team received, and whose build ended as not
	// reproducible. Colluding validators can give a forgery that verdict.
	disputed *lineage.Producer
	// unknown says why the gate cannot tell where the node comes from.
	unknown error
	// missing is the action whose output Bazel has not downloaded, if that is why the node's origin is unknown.
	missing *action
	// staleRun says how a passed run of the node's test differs from the workspace, if there is such a run.
	staleRun string
	// mapped is true if the farm has made the content only with Bazel's path mapping (--experimental_output_paths=strip).
	mapped bool

	// stale is true if the node has no command of its own, and its only derivation does not match the current workspace.
	stale bool
	// old lists the inputs in this directory that may be outdated: the file on disk differs or is missing. It is set only
	// for a step whose unused inputs Bazel ignores, such as a C++ compilation.
	old    []content
	opened bool // it was queued for findDerivations

	// The fields of this group say how well the node's origin is confirmed. graphWalk.rate and graphWalk.reportOn set them.
	progress progress
	rating   rating
	best     *derivation
	cause    *Finding // the worst one at or below the node
}

// derivation is one possible origin of a node: the step that may have made it, and the nodes of that step's inputs.
type derivation struct {
	step  *gather.Step // nil for a group, for an action of Bazel's own, and for a command that no step ran
	needs []*node      // all of them
	// stale describes how the derivation differs from the current workspace or graph, or is empty. The text completes the
	// sentence "it was built …".
	stale string
	// uncompared is true if Bazel's graph lacks a part of the step's command, so that the command was not compared in full.
	uncompared bool
	// copied is true if Bazel made the file by copying its input locally.
	copied bool
	// log is true if the step declares the file as a log, so that it vouches for none of its bytes.
	log bool
}

// fresh reports whether the derivation and its input directories match the current workspace. It does not examine the
// commands that made the inputs.
func (d *derivation) fresh() bool {
	return d.stale == "" && !slices.ContainsFunc(d.needs, func(n *node) bool { return n.stale })
}

type graphWalk struct {
	*judging
	recorded map[string][]*gather.Step // the steps of the answers, by the path of each output
	answered map[lineage.Sum]bool      // the actions of the answers
	outputs  map[*gather.Step]outputs
	nodes    map[any]*node
	commands map[*action]bool                 // the commands of the best derivations
	dirs     map[lineage.Sum]map[string]entry // the steps' input directories
	unread   []pendingHeaders                 // derivations that wait for their lists of headers
	byName   []lineage.Output                 // inputs that pass by their names, because the graph has no action for them
	open     []*node                          // commands whose derivations are not found yet
}

// judgeShipment checks how the files that the user will ship were made. It follows Bazel's action graph from those
// files and the tests back to the sources. It reports each command on the way that has no confirmed run on the farm.
func (j *judging) judgeShipment(ctx context.Context, twins []*gather.Step) {
	g := &graphWalk{
		judging: j, recorded: map[string][]*gather.Step{}, outputs: map[*gather.Step]outputs{}, nodes: map[any]*node{}, commands: map[*action]bool{},
		dirs: map[lineage.Sum]map[string]entry{}, answered: map[lineage.Sum]bool{},
	}
	for _, s := range twins {
		g.record(s)
	}
	testRuns := map[*action][]*gather.Step{}
	for _, a := range j.Answers {
		s := j.survey.Step(a.Step)
		if s == nil {
			continue
		}
		g.record(s)
		g.answered[s.Action] = true
		if test := g.Shipment.graph.actionOf(s.Recipe.Outputs); test != nil && test.test() && s.Recipe.Test && (a.Early != nil || !s.Assurance.Failed) {
			testRuns[test] = append(testRuns[test], s)
		}
	}
	all := new(derivation)
	shipped := map[*node]*artifact{}
	for _, f := range g.Shipment.files {
		n := g.generated(f.artifact, f.content, inputMode{})
		shipped[n] = f.artifact
		all.need(n)
	}
	absent := map[*node]*artifact{}
	for _, a := range g.Shipment.absent {
		n := g.current(a)
		absent[n] = a
		all.need(n)
	}
	for _, a := range g.Shipment.ifAnswered {
		if len(g.recorded[a.path]) > 0 {
			n := g.current(a)
			absent[n] = a
			all.need(n)
		}
	}
	for _, test := range g.Shipment.tests {
		all.need(g.testNode(test, testRuns[test]))
	}
	for _, n := range all.needs {
		g.queueInputs(&derivation{needs: []*node{n}}) // each alone, because one that is stale must not hide the others
	}
	if err := g.findDerivations(ctx); err != nil {
		j.incomplete(err)
		return
	}
	g.checkNamedLikeBazels(ctx)
	for _, n := range all.needs {
		g.rate(n)
		g.reportOn(g.setLogAside(n, cmp.Or(shipped[n], absent[n])))
		if a := shipped[n]; a != nil && n.action == nil && n.rating == ratedStale {
			g.repairs.ask(a.maker)
		}
	}
	for _, f := range g.Shipment.flaws {
		g.add(f)
	}
	for _, err := range g.Shipment.omitted {
		g.incomplete(err)
	}
	g.repairs.Ask = append(g.repairs.Ask, g.Shipment.wrongOwnFiles...)
	j.report.Commands = len(g.commands)
	j.incomplete(g.Shipment.disk.err)
}

// checkNamedLikeBazels makes sure that no step of the caller's team made an input that has only the name of one of Bazel's own
// files. A query without deps() leaves the action of such an input out.
func (g *graphWalk) checkNamedLikeBazels(ctx context.Context) {
	if len(g.byName) == 0 {
		return
	}
	found, err := g.farm.Makers(ctx, g.byName)
	g.incomplete(err)
	for _, p := range found {
		if p.Own {
			g.incomplete(lacksAction(p.Output().Path))
		}
	}
}

func (g *graphWalk) record(s *gather.Step) {
	if g.outputs[s] != nil {
		return
	}
	for name := range g.outputsOf(s) {
		g.recorded[name] = append(g.recorded[name], s)
	}
	for _, log := range s.Recipe.Logs() {
		g.recorded[log] = append(g.recorded[log], s)
	}
}

// testNode returns the node of a test. runs are the test's steps that Bazel was told had passed. They come from the farm's
// record of answers, because a test leaves no file by which its step could be looked up.
func (g *graphWalk) testNode(test *action, runs []*gather.Step) *node {
	n := &node{content: content{path: test.logDir()}, action: test}
	for _, s := range runs {
		if d := g.derivationOf(n, s); d.fresh() {
			n.derivations = append(n.derivations, d)
		} else {
			n.staleRun = staleness(d)
		}
	}
	switch {
	case len(n.derivations) > 0:
	case g.Shipment.excuses(test.target, Local):
		n.derivations = []*derivation{g.localDerivation(test)}
	default:
		n.derivations = []*derivation{{}}
	}
	return n
}

// queueInputs queues the commands that made the inputs of some derivations. It skips stale derivations: they belong to
// earlier builds, and prove nothing.
func (g *graphWalk) queueInputs(derivations ...*derivation) {
	for _, d := range derivations {
		if !d.fresh() {
			continue
		}
		for _, n := range d.needs {
			if n.opened {
				continue
			}
			n.opened = true
			if len(n.derivations) == 0 {
				g.open = append(g.open, n)
			}
			g.queueInputs(n.derivations...)
		}
	}
}

// findDerivations finds the derivations of all queued nodes, and of their inputs in turn. It uses the record of answers first,
// and asks the farm once for each level of the graph that the record lacks.
func (g *graphWalk) findDerivations(ctx context.Context) error {
	for len(g.open) > 0 {
		var unexplained []*node
		for len(g.open) > 0 {
			level := g.open
			g.open = nil
			unexplained = append(unexplained, g.explainByRecord(ctx, level)...)
		}
		if err := g.explainByFarm(ctx, unexplained); err != nil {
			return err
		}
	}
	return nil
}

// explainByRecord looks for the origin of each node among the results that the farm sent to this invocation of Bazel.
// It adds each matching step to the node's derivations. It returns the nodes whose current command still has no
// confirmed run.
func (g *graphWalk) explainByRecord(ctx context.Context, nodes []*node) (unexplained []*node) {
	for _, n := range nodes {
		var steps []*gather.Step
		for _, o := range n.names() {
			steps = append(steps, g.recorded[o.Path]...)
		}
		g.addDerivations(n, steps)
		g.addLogDerivations(n, g.recorded[n.output()])
	}
	g.readHeaders(ctx)
	for _, n := range nodes {
		g.queueInputs(n.derivations...)
		explains := func(d *derivation) bool {
			return d.fresh() && !d.uncompared && g.lacks(d.step.Assurance) == nil
		}
		if !slices.ContainsFunc(n.derivations, explains) {
			unexplained = append(unexplained, n)
		}
	}
	return unexplained
}

// explainByFarm adds derivations from the farm's index of outputs. That covers files from an earlier build or from a
// disk cache.
func (g *graphWalk) explainByFarm(ctx context.Context, nodes []*node) error {
	if len(nodes) == 0 {
		return nil
	}
	var names []lineage.Output
	for _, n := range nodes {
		names = append(names, n.names()...)
	}
	found, err := g.farm.Makers(ctx, names)
	if err != nil {
		return err
	}
	if silent := g.farm.SilentCoordinator(); silent != "" && g.Provisional {
		g.incomplete(fmt.Errorf("%s is not among the invocation's answers, and %s does not say whether it gave a refuted answer with that file: start that coordinator, or run bazel clean and build again", nodes[0].path, silent))
	}
	makers := map[lineage.Output][]lineage.Producer{}
	var delivered []lineage.Step
	for _, p := range found {
		makers[p.Output()] = append(makers[p.Output()], p)
		if p.Readable && !isDoubtful(p) {
			delivered = append(delivered, p.Step)
		}
	}
	if err := g.survey.Add(ctx, delivered); err != nil {
		return err
	}
	for _, n := range nodes {
		g.explainBy(n, makers)
	}
	g.readHeaders(ctx)
	if err := g.findLogs(ctx, nodes); err != nil {
		return err
	}
	if err := g.findPathMapping(ctx, nodes); err != nil {
		return err
	}
	for _, n := range nodes {
		if copied := g.asCopy(n); copied != nil {
			n.derivations = append(n.derivations, copied)
		}
		accepted := g.Shipment.excuses(n.action.target, Local)
		if len(n.derivations) == 0 || accepted && !slices.ContainsFunc(n.derivations, (*derivation).fresh) {
			n.derivations = []*derivation{g.localDerivation(n.action)}
		}
		g.queueInputs(n.derivations...)
	}
	return nil
}

func isDoubtful(p lineage.Producer) bool {
	return p.Refuted || p.Assurance.Verdict == assurance.Pending
}

func (g *graphWalk) explainBy(n *node, makers map[lineage.Output][]lineage.Producer) {
	var steps []*gather.Step
	var disputes []lineage.Producer
	for _, name := range n.names() {
		for _, p := range makers[name] {
			disputed := p.Own && p.Assurance.Verdict == assurance.NotReproducible && !p.Assurance.Withdrawn
			if disputed {
				disputes = append(disputes, p)
			}
			switch {
			case isDoubtful(p) && disputed:
			case isDoubtful(p) && p.Own && (n.doubted == nil || p.Refuted):
				n.doubted = &p
			case !isDoubtful(p) && p.Readable:
				steps = append(steps, g.survey.Step(p.Step))
			}
		}
	}
	g.addDerivations(n, steps)
	for _, p := range disputes {
		if !g.predatesLog(p.Step, n) {
			n.disputed = &p
		}
	}
}

// addDerivations records each of the given steps as a possible origin (derivation) of n. It skips a step that is
// already recorded, or whose outputs do not contain n's content.
func (g *graphWalk) addDerivations(n *node, steps []*gather.Step) {
	tried := map[*gather.Step]bool{}
	for _, d := range n.derivations {
		tried[d.step] = true
	}
	for _, s := range steps {
		if tried[s] {
			continue
		}
		tried[s] = true
		if linked, ok := g.outputsOf(s).contain(n); ok {
			d := g.derivationOf(n, s)
			for _, c := range linked {
				d.need(g.input(c, inputMode{past: n.past}))
			}
			n.derivations = append(n.derivations, d)
		}
	}
}

// localDerivation returns the derivation of an action that ran on the client's machine. No step records its inputs, so they
// are taken from Bazel's graph.
func (g *graphWalk) localDerivation(a *action) *derivation {
	d := new(derivation)
	for _, set := range a.inputs {
		d.needs = append(d.needs, g.depset(set))
	}
	return d
}
