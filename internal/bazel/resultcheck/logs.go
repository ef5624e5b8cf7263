package resultcheck

import (
	"context"
	"slices"
	"strings"

	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
)

// A target can declare an output as a log. One worker then chooses its bytes, and no result lists them. So the gate knows a log
// only by its path, which the step's action has. A log may lie beside the shipment, but nothing that is shipped may come from it.

// The output groups through which Bazel builds what a target ships.
const (
	defaultGroup  = "default"
	RunfilesGroup = "_hidden_top_level_INTERNAL_"
)

// aspectGroup stands for the output groups of top-level aspects, whose names the gate may not know.
const aspectGroup = "_of_an_aspect"

const (
	whyLog      = "no other machine compares a declared log, but this one is "
	whyLogInput = whyLog + "an input of a step"
)

// within reports whether a path is dir, or lies below dir.
func within(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

// declaresLog reports whether a step declares a path, or a directory above it, as a log.
func declaresLog(s *gather.Step, name string) bool {
	return slices.ContainsFunc(s.Recipe.Logs(), func(log string) bool { return within(name, log) })
}

// output returns the path of the action's output that the node is, or that it lies in.
func (n *node) output() string {
	if !n.whole {
		for _, o := range n.action.outputs {
			if within(n.path, o.path) {
				return o.path
			}
		}
	}
	return n.path
}

// addLogDerivations records each step that declares the node as a log as a possible origin of the node.
func (g *graphWalk) addLogDerivations(n *node, steps []*gather.Step) {
	for _, s := range steps {
		if declaresLog(s, n.path) && !slices.ContainsFunc(n.derivations, func(d *derivation) bool { return d.step == s }) {
			d := g.derivationOf(n, s)
			d.log = true
			n.derivations = append(n.derivations, d)
		}
	}
}

// findLogs asks the farm whether the nodes that no step explains are logs of earlier builds.
func (g *graphWalk) findLogs(ctx context.Context, nodes []*node) error {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return slices.ContainsFunc(n.derivations, (*derivation).fresh) })
	var paths []string
	for _, n := range nodes {
		paths = append(paths, n.output())
	}
	declaring, err := g.declarersOf(ctx, sortedSet(paths))
	for _, n := range nodes {
		g.addLogDerivations(n, declaring[n.output()])
	}
	g.readHeaders(ctx)
	return err
}

// declarersOf maps each path to the farm's steps that declare it as a log. Their evidence is verified.
func (j *judging) declarersOf(ctx context.Context, paths []string) (map[string][]*gather.Step, error) {
	if len(paths) == 0 {
		return nil, nil
	}
	var names []lineage.Output
	for _, name := range paths {
		names = append(names, lineage.LogAt(name))
	}
	found, err := j.farm.Makers(ctx, names)
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(p lineage.Producer) bool { return !p.Readable || isDoubtful(p) })
	var steps []lineage.Step
	for _, p := range found {
		steps = append(steps, p.Step)
	}
	if err := j.survey.Add(ctx, steps); err != nil {
		return nil, err
	}
	declaring := map[string][]*gather.Step{}
	for _, p := range found {
		if s := j.survey.Step(p.Step); declaresLog(s, p.Path) {
			declaring[p.Path] = append(declaring[p.Path], s)
		}
	}
	return declaring, nil
}

// whyNoLog says why a path must not be a log. The path is one that the graph walk has reached.
func (s *Shipment) whyNoLog(name string) string {
	if role := s.roleOf(s.graph.artifactAt(name)); role != "" {
		return whyLog + role
	}
	return whyLogInput
}

// roleOf says in which way an artifact is shipped, such as "a runfile". It returns "" if the artifact is not shipped, or
// if Bazel has built it only for an output group that ships nothing.
func (s *Shipment) roleOf(a *artifact) string {
	if s.groups == nil {
		s.groups = s.groupsByArtifact()
	}
	groups, isTop := s.groups[a]
	switch {
	case !isTop:
		return ""
	case s.graph.runfilesOf(a) != nil:
		return "an executable"
	case slices.Contains(groups, defaultGroup):
		return "a default output"
	case slices.Contains(groups, RunfilesGroup):
		return "a runfile"
	case s.isBehindLink(a):
		return "the target of a shipped link"
	case len(groups) == 0, slices.Contains(groups, ""):
		return "a file to ship"
	}
	return ""
}

// groupsByArtifact maps each artifact of the shipment to the output groups through which the run has built it. The runfiles of a
// shipped program are in RunfilesGroup.
func (s *Shipment) groupsByArtifact() map[*artifact][]string {
	groups := map[*artifact][]string{}
	for _, a := range s.absent {
		groups[a] = nil
	}
	for _, f := range s.files {
		groups[f.artifact] = nil
	}
	add := func(group string, artifacts ...*artifact) {
		for _, a := range artifacts {
			if known, isTop := groups[a]; isTop && !slices.Contains(known, group) {
				groups[a] = append(known, group)
			}
		}
	}
	for program := range groups {
		add(RunfilesGroup, s.graph.runfilesOf(program)...)
	}
	if s.run == nil {
		return groups
	}
	onDisk, _ := s.graph.aspectOutputs(s.run)
	add(aspectGroup, onDisk...)
	var gatherers []*action
	for _, o := range s.run.Outputs {
		listed := s.graph.artifactAt(o.Path)
		add(o.Group, listed)
		if listed != nil && listed.maker.gathers() {
			gatherers = append(gatherers, listed.maker)
		}
	}
	add(RunfilesGroup, allInputs(gatherers...)...)
	return groups
}

func (s *Shipment) isBehindLink(a *artifact) bool {
	for real := range s.followed {
		if name, _ := generatedPart(real); within(name, a.path) || within(a.path, name) {
			return true
		}
	}
	return false
}

// setLogAside lists a rated top-level node in Report.Logs if it is a log that ships nothing. It then returns a node for the log's
// step alone, which must be confirmed with all its inputs. For any other node it returns that node.
func (g *graphWalk) setLogAside(top *node, a *artifact) *node {
	n := top
	for n.action == nil && n.best != nil && len(n.best.needs) == 1 { // a file that Bazel has not downloaded
		n = n.best.needs[0]
	}
	if a == nil || n.action != a.maker || n.best == nil || !n.best.log || !n.best.fresh() || g.Shipment.roleOf(a) != "" {
		return top
	}
	g.report.Logs = append(g.report.Logs, a.path)
	ofStep := *n.best
	ofStep.log = false
	step := &node{content: n.content, action: n.action, derivations: []*derivation{&ofStep}, doubted: n.doubted, disputed: n.disputed}
	g.rate(step)
	return step
}

// predatesLog reports whether an earlier step compared an output that a confirmed step of the node declares as a log. The
// earlier step's verdict, that it does not reproduce, then casts no doubt on the node's content.
func (g *graphWalk) predatesLog(earlier lineage.Step, n *node) bool {
	s := g.survey.Step(earlier)
	if s == nil {
		return false
	}
	return slices.ContainsFunc(n.derivations, func(d *derivation) bool {
		isLogNow := func(output string) bool {
			name, _ := lineage.GeneratedPath(output)
			return declaresLog(d.step, name)
		}
		return d.step != nil && d.fresh() && g.lacks(d.step.Assurance) == nil && slices.ContainsFunc(s.Recipe.Outputs, isLogNow)
	})
}

// judgeLogsOfAnswers lists the logs of the answers, and reports each log that an answer has read. It is for a question
// without a graph.
func (j *judging) judgeLogsOfAnswers(ctx context.Context, answered []lineage.Step) {
	var steps []*gather.Step
	for _, s := range answered {
		steps = append(steps, j.survey.Step(s))
		j.report.Logs = append(j.report.Logs, j.survey.Step(s).Recipe.Logs()...)
	}
	var logs lineage.LogSet
	logs.Add(j.report.Logs...)
	earlier, err := j.declarersOf(ctx, j.report.Unexplained)
	j.incomplete(err)
	logs.Add(sortedKeys(earlier)...)
	if logs.Empty() {
		return
	}
	var read []string
	for _, s := range slices.AppendSeq(slices.Clone(steps), j.survey.Below(steps)) {
		inputs, err := j.survey.Blobs().Inputs(s.Recipe.InputRoot)
		j.incomplete(err)
		workspace := s.Recipe.Workspace()
		for _, in := range inputs {
			if log := logs.Find(lineage.Usual(workspace, in.Path)); log != "" {
				read = append(read, log)
			}
		}
	}
	for _, log := range sortedSet(read) {
		j.add(Finding{Kind: Log, Outputs: []string{log}, Why: whyLogInput})
	}
	j.report.Unexplained = slices.DeleteFunc(j.report.Unexplained, func(name string) bool { return logs.Find(name) != "" })
}
