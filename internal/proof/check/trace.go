package check

import (
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Fault says why a step is not accepted as the origin of its outputs.
type Fault string

// The possible faults. A good step has the empty Fault.
const (
	FaultFailed     Fault = "failed"           // its command did not succeed
	FaultRefuted    Fault = "refuted"          // a worker gave this result, and the farm delivered another
	FaultWithdrawn  Fault = "withdrawn"        // a challenge found another result
	FaultUnrepeated Fault = "not reproducible" // machines got different results
	FaultDisowned   Fault = "not accepted"     // the build's signed summary says FAILED for any other reason
)

// Graph holds the data for drawing a proof. All its texts are escaped, as in a report.
type Graph struct {
	// Source is the origin of the last step's inputs, as git+URL@COMMIT. It is only the requester's claim, and may be empty.
	Source string
	// Nodes lists the steps, beginning with those that made the file. Unlike Report.Steps, Nodes includes faulty steps.
	Nodes []Node
	// Leaves are the paths of the inputs that no step made, sorted.
	Leaves []string
}

// Node is a step in a Graph.
type Node struct {
	Build   string `json:"build"` // in hex
	Row     int    `json:"row"`
	Output  string `json:"output"`
	Command string `json:"command"`
	Fault   Fault  `json:"fault,omitempty"`
	Why     string `json:"why,omitempty"` // the fault as a sentence
	// Workers lists the workers that got the result, the builder first. Rejected lists those whose result was rejected.
	Workers  []string `json:"workers,omitempty"`
	Rejected []string `json:"rejected,omitempty"`
	// Reproduced is how many other independent parties got the same result.
	Reproduced int `json:"reproduced"`
	// Needs lists the indexes of the nodes that made this step's inputs. Leaves counts the inputs that no step made.
	Needs  []int `json:"needs,omitempty"`
	Leaves int   `json:"leaves"`
	// Level is 0 for a step that made the file. Every other step has a higher level than the steps that need it.
	Level int `json:"level"`
}

// Trace is like Proof, but also returns the graph. The graph is nil if the evidence is bad or is about another file.
func Trace(p *lineage.Proof, file lineage.Sum, o Options) (*Report, *Graph) {
	return startCheck(p, file, o).trace()
}

func (q *inquiry) trace() (*Report, *Graph) {
	file := q.proof.File
	if !q.report.Verified() {
		return q.report, nil
	}
	q.finish()
	if q.untraceable {
		return q.report, nil
	}
	t := &tracer{inquiry: q, numbers: map[*step]int{}, below: map[*node]inputOrigins{}}
	t.makers(q.made, file, "")
	tops := len(t.steps)
	for i := 0; i < len(t.steps); i++ {
		if s := t.steps[i]; len(s.needs) > 0 {
			r := t.collectBelow(&s.node)
			t.Nodes[i].Needs, t.Nodes[i].Leaves = slices.Clone(r.steps), r.leaves
		}
	}
	if r := t.steps[0].recipe; r != nil {
		t.Source = shown(r.Source)
	}
	slices.Sort(t.Leaves)
	t.Leaves = slices.Compact(t.Leaves)
	setLevels(t.Nodes, tops)
	return q.report, &t.Graph
}

// tracer builds the Graph after a proof has been checked.
type tracer struct {
	*inquiry
	Graph
	steps   []*step // steps[i] is the step of Nodes[i]
	numbers map[*step]int
	below   map[*node]inputOrigins // caches the results of collectBelow
}

// inputOrigins summarises where the inputs in a directory, or a single input, came from. It has the indexes of the steps that
// made them, and the number of inputs that no step made.
type inputOrigins struct {
	steps  []int
	leaves int
}

// makers returns the indexes in t.Nodes of the steps that made c, and adds missing nodes. It omits faulty steps if a good step made c.
func (t *tracer) makers(c *content, sum lineage.Sum, target string) (numbers []int) {
	for _, s := range c.producers {
		if s.fault != "" && len(c.needs) > 0 {
			continue
		}
		if _, seen := t.numbers[s]; !seen {
			t.numbers[s], t.steps, t.Nodes = len(t.steps), append(t.steps, s), append(t.Nodes, t.node(s, identity{sum, target}))
		}
		numbers = append(numbers, t.numbers[s])
	}
	return numbers
}

// collectBelow returns the steps that made the input n, or the inputs in the directory n and its subdirectories. It
// also counts the inputs there that no step made. The recursion is at most lineage.MaxDepth deep.
func (t *tracer) collectBelow(n *node) inputOrigins {
	r, seen := t.below[n]
	switch in := n.input; {
	case seen:
		return r
	case in == nil:
		for _, entry := range n.needs {
			more := t.collectBelow(entry)
			r.steps, r.leaves = append(r.steps, more.steps...), r.leaves+more.leaves
		}
		slices.Sort(r.steps)
		r.steps = slices.Compact(r.steps)
	case in.class == classMade || in.class == classFaulty:
		r.steps = t.makers(in.made, in.sum, in.target)
	default:
		r.leaves, t.Leaves = 1, append(t.Leaves, shown(in.path))
	}
	t.below[n] = r
	return r
}

func (t *tracer) node(s *step, made identity) Node {
	n := Node{Build: s.id()[:2*len(s.Build)], Row: s.Row, Why: quoteIfUnprintable(s.fault), Reproduced: s.assurance.Confirmations}
	at := slices.IndexFunc(s.result.Outputs, func(o build.Output) bool { return identity{o.Digest, o.Target} == made })
	if len(s.result.Outputs) > 0 {
		n.Output = shown(s.result.Outputs[max(at, 0)].Path) // an empty directory has no identity
	}
	if s.recipe != nil {
		n.Command = CommandLine(s.recipe.Argv)
		if digest := s.withheld(); digest != "" {
			n.Command = withheldCommand(digest)
		}
	}
	if len(s.action.Refuted) > 0 {
		n.Fault = FaultRefuted
		if s.worker != "" {
			n.Workers = []string{shown(s.worker)}
		}
		return n
	}
	n.Workers, n.Rejected = Workers(t.builds[s.Build].Transcript, s.Row)
	if s.fault != "" {
		n.Fault = FaultOf(s.assurance)
	}
	return n
}

// FaultOf classifies the fault of a delivered result. Call it only for a result that the farm does not vouch for.
func FaultOf(a assurance.Assurance) Fault {
	switch {
	case a.Withdrawn:
		return FaultWithdrawn
	case a.Failed:
		return FaultFailed
	case a.Verdict == assurance.NotReproducible:
		return FaultUnrepeated
	}
	return FaultDisowned
}

// Workers returns the names of the workers that got the delivered result, and of those whose different result was
// rejected. In a build with many actions, only the action with the index `row` is compared. Pass lineage.Alone to
// compare the whole build.
func Workers(t *build.Transcript, row int) (agreed, rejected []string) {
	rows := t.Build.DeliveredRows()
	for i := range t.Build.Attempts {
		a := &t.Build.Attempts[i]
		name, same := shown(nameOf(t, a.Worker)), t.Build.Has(a)
		if row >= 0 && row < min(len(rows), len(a.Opening.Rows)) {
			same = a.Opening.Rows[row] == rows[row]
		}
		switch {
		case a.State != build.AttemptOpened || a.Round == build.RoundRecheck:
		case same && !a.LackedBytes && !slices.Contains(agreed, name):
			agreed = append(agreed, name)
		case !same && (a.Slashed || t.Build.Verdict == build.Judged) && !slices.Contains(rejected, name):
			rejected = append(rejected, name)
		}
	}
	return agreed, rejected
}

// setLevels sets each node's level to the length of its longest path to the file. The first `tops` nodes made the file.
// setLevels drops edges that close a cycle, such as the edge of a step that copies a file.
func setLevels(nodes []Node, tops int) {
	readers, placed := make([]int, len(nodes)), make([]bool, len(nodes))
	for _, n := range nodes {
		for _, need := range n.Needs {
			readers[need]++
		}
	}
	var queue []int
	for i := range tops {
		if readers[i] == 0 {
			queue = append(queue, i)
		}
	}
	for next := 0; next < len(nodes); {
		if len(queue) == 0 { // all remaining nodes are in a cycle or below one
			queue, next = append(queue, next), next+1
		}
		i := queue[0]
		queue = queue[1:]
		if placed[i] {
			continue
		}
		n := &nodes[i]
		placed[i] = true
		n.Needs = slices.DeleteFunc(n.Needs, func(need int) bool { return placed[need] })
		for _, need := range n.Needs {
			nodes[need].Level = max(nodes[need].Level, n.Level+1)
			if readers[need]--; readers[need] == 0 {
				queue = append(queue, need)
			}
		}
	}
}

// Shown returns untrusted text as a report prints it: quoted if it is long or has control characters.
func Shown(text string) string { return shown(text) }
