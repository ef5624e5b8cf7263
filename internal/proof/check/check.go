package check

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/evidence"
	"gavel/verify/policy"
)

// Options are what the reader trusts and demands. The zero value takes the proof's word for which farm it is.
type Options struct {
	Trust   dossier.Trust // without a genesis, the proof's is used; Key is not read
	Cluster *build.ID
	// Status is a status list from elsewhere. The later of this one and the proof's counts.
	Status   []byte
	Policy   *policy.Policy
	Now      time.Time // for a policy's max_age
	Checkout *Checkout
	// Strict makes it a failure if a step was not built again.
	Strict bool
	// AllowUnexplained only lists the inputs that no step made. Those of faulty steps still fail.
	AllowUnexplained bool
}

// inquiry is the state of one check.
type inquiry struct {
	Options
	proof  *lineage.Proof
	report *Report
	farm   *dossier.Farm
	graph  *graph
	builds map[build.ID]*dossier.Build

	badProvenance bool
}

// File checks the file of a proof.
func File(raw []byte, file lineage.Sum, o Options) *Report {
	p, err := lineage.Decode(raw)
	if err != nil {
		return Failed(file, err)
	}
	return Proof(p, file, o)
}

// Failed returns the report on a file that has no usable proof.
func Failed(file lineage.Sum, err error) *Report {
	r := newReport(file)
	r.fail("%v", err)
	return r
}

// Proof checks that p shows where the file with this SHA-256 came from.
func Proof(p *lineage.Proof, file lineage.Sum, o Options) *Report { return begin(p, file, o).finish() }

// begin checks the evidence. It does not need the checkout.
func begin(p *lineage.Proof, file lineage.Sum, o Options) *inquiry {
	q := &inquiry{Options: o, proof: p, report: newReport(file)}
	if p.File != file {
		q.report.fail("the proof is for another file, sha256:%x", p.File)
	} else if q.openFarm(); q.report.Verified() {
		q.checkEvidence()
	}
	return q
}

// finish follows the graph, if the evidence is good.
func (q *inquiry) finish() *Report {
	if !q.report.Verified() {
		return q.report
	}
	q.describeLog()
	made := q.graph.contents[identity{sum: q.proof.File}]
	steps, inputs := q.graph.resolve(made, q.Checkout)
	if len(steps) == 0 {
		q.report.fail("the file %s", cameFrom(made))
		q.report.countFailed(made)
		return q.report
	}
	q.report.describeSteps(steps)
	q.checkProvenance(made)
	q.badProvenance = !q.report.Verified()
	q.checkCommit(made)
	q.checkLeaves(inputs)
	if q.Policy != nil {
		q.hold(steps, inputs)
	}
	if lacks := q.report.Lacks; q.Strict && lacks != "" {
		q.report.fail("--strict: %s", lacks)
	}
	q.remark()
	return q.report
}

// openFarm settles which farm it is, and which status list counts.
func (q *inquiry) openFarm() {
	g, err := dossier.ReadGenesis(q.proof.Genesis)
	if err != nil {
		q.report.fail("%v", err)
		return
	}
	id, t := g.Digest(), &q.Trust
	var named []build.ID
	if t.Genesis != nil {
		named = append(named, t.Genesis.Digest())
	}
	if q.Cluster != nil {
		named, t.Pinned = append(named, *q.Cluster), true
	}
	for _, want := range named {
		if want != id {
			q.report.fail("the proof is for cluster %x, not %x: it belongs to another farm", id, want)
			return
		}
	}
	t.Genesis, t.Key = g, nil
	q.report.Farm = &Farm{Name: g.Name, Cluster: hex.EncodeToString(id[:]), Named: t.Pinned, Simulated: g.Simulated}
	if q.farm, err = dossier.OpenFarm(t, q.proof.Status); err != nil {
		q.report.fail("%v", err)
		return
	}
	if len(q.Status) == 0 {
		return
	}
	switch given, err := dossier.OpenFarm(t, q.Status); {
	case err != nil:
		q.report.fail("the status list that you gave is not usable: %v", err)
	case given.Status.Size >= q.farm.Status.Size && (q.farm.Recovery == nil || continues(given.Status.Events, q.farm.Status.Events)):
		// a list from before a recovery may be the longer one, by the leaves that were lost
		q.farm = given
	case !continues(q.farm.Status.Events, given.Status.Events):
		q.report.fail("the proof's status list claims to be newer than yours, but lacks some of its entries")
	}
}

func continues(later, earlier []evidence.Event) bool {
	same := func(a, b evidence.Event) bool { return a.Leaf == b.Leaf && bytes.Equal(a.Entry, b.Entry) }
	return len(later) >= len(earlier) && slices.EqualFunc(later[:len(earlier)], earlier, same)
}

// checkEvidence checks the builds, binds the steps to them, and refuses records that the file does not need.
func (q *inquiry) checkEvidence() {
	p, r := q.proof, q.report
	checked := make(chan []*dossier.Build)
	go func() { checked <- checkBuilds(q.farm, p.Builds) }()
	q.graph, q.builds = newGraph(p, p.File), map[build.ID]*dossier.Build{}
	rest := q.graph.steps
	for i, b := range <-checked {
		id, steps := p.Builds[i].ID, rest[:len(p.Builds[i].Actions)]
		rest, q.builds[id] = rest[len(steps):], b
		if b != nil && !b.Report.Verified() {
			for _, failure := range b.Report.Failures {
				r.fail("build %x: %s", id[:6], failure)
			}
			continue
		}
		bound := &binder{graph: q.graph, build: b}
		for _, s := range steps {
			var err error
			if s.result != nil {
				err = bound.bind(s)
			}
			if s.fault == "" { // nobody follows the inputs of the others
				err = cmp.Or(err, s.broken)
			}
			if err != nil {
				r.fail("step %s: %v", s.name(), err)
			}
		}
	}
	if r.Verified() && q.graph.contents[identity{sum: p.File}] == nil {
		r.fail("no step of the proof made the file")
	}
	if r.Verified() {
		q.refuseUnneeded()
	}
}

func (q *inquiry) refuseUnneeded() {
	for _, s := range q.graph.steps {
		if !s.needed {
			q.report.fail("the proof has step %s, which the file does not need", s.name())
		}
	}
	for i := range q.proof.Builds {
		b := &q.proof.Builds[i]
		if q.builds[b.ID] == nil && len(b.Transcript)+len(b.Manifest)+len(b.Ends)+len(b.Provenances) > 0 {
			q.report.fail("the proof has evidence of build %x, but lacks that build's summary", b.ID[:6])
		} else if len(b.Ends) > 0 && !endsOf(b) {
			q.report.fail("the proof's list of exit statuses does not match build %x", b.ID[:6])
		}
	}
	broken := slices.ContainsFunc(q.graph.steps, func(s *step) bool { return s.broken != nil })
	if q.report.Verified() && !broken {
		for _, sum := range wire.SortedKeys(q.graph.blobs, wire.Compare32) {
			if !q.graph.usedBlob[sum] {
				q.report.fail("the proof has the blob %x, which no step needs", sum)
			}
		}
	}
}

// endsOf says that a build's Ends are its first output.
func endsOf(b *lineage.Build) bool {
	var m build.Manifest
	return wire.Decode(b.Manifest, &m) == nil && len(m.Outputs) > 0 && m.Outputs[0].Digest == sha256.Sum256(b.Ends)
}

// checkCommit compares the checkout with the commit that the proof names, or else its last step.
func (q *inquiry) checkCommit(file *content) {
	r := q.report
	r.Commit = q.proof.Commit
	if _, commit, err := attest.ParseSource(file.needs[0].step.recipe.Source); err == nil {
		r.Commit = cmp.Or(r.Commit, commit)
	}
	if q.Checkout == nil {
		return
	}
	if r.Commit, r.Compared = cmp.Or(r.Commit, q.Checkout.Commit), true; r.Commit != q.Checkout.Commit {
		r.fail("the checkout has commit %s, but the proof is for commit %s: check out the proof's commit", q.Checkout.Commit, r.Commit)
	}
}

// checkLeaves lists the inputs that no step made, and fails for those that nothing explains.
func (q *inquiry) checkLeaves(inputs []*input) {
	r := q.report
	inputs = slices.DeleteFunc(slices.Clone(inputs), func(in *input) bool { return in.class == classMade || in.class == classPackage })
	slices.SortStableFunc(inputs, func(a, b *input) int { return strings.Compare(a.path, b.path) })
	type named struct {
		Leaf
		class class
	}
	listed := map[named]bool{}
	var history []*input // one failure names them all, or they would hide the others
	for _, in := range inputs {
		sum := in.digest()
		leaf := Leaf{Path: in.path, SHA256: hex.EncodeToString(sum[:])}
		if in.class == classSource || in.class == classRewritten {
			leaf.Path = in.pathIn(q.Checkout)
		}
		if listed[named{leaf, in.class}] {
			continue
		}
		listed[named{leaf, in.class}] = true
		list := &r.Unexplained
		switch in.class {
		case classRewritten:
			r.Rewritten++
			fallthrough
		case classSource, classUncompared:
			list = &r.Sources
		case classEmpty:
			list = &r.Empty
		case classTool:
			list = &r.ToolInputs
		default:
			switch {
			case q.AllowUnexplained && (in.class == classUnexplained || in.class == classCircular):
			case in.class == classUnexplained && !in.tree.bazel && strings.Contains("/"+in.path+"/", "/.git/"):
				history = append(history, in)
			default:
				r.fail("the input %s of step %s %s", quoted(in.path), in.by.name(), q.fault(in))
				if in.class == classFaulty {
					r.countFailed(in.made)
				}
			}
		}
		*list = append(*list, leaf)
	}
	if len(history) > 0 {
		r.fail("the inputs include Git's own directory, which no commit can account for: %s, such as %s of step %s. "+
			"Build again with gavel submit --source git+URL@COMMIT, which leaves .git out, or commit a .gavelignore with the line .git",
			count(len(history), "input"), quoted(history[0].path), history[0].by.name())
	}
}

// fault says what is wrong with an input.
func (q *inquiry) fault(in *input) string {
	sum := in.digest()
	switch {
	case in.class == classFaulty:
		return cameFrom(in.made)
	case in.class == classDiffers && in.otherMode && in.executable:
		return fmt.Sprintf("is executable, and in the commit %.12s it is not", q.Checkout.Commit)
	case in.class == classDiffers && in.otherMode:
		return fmt.Sprintf("is not executable, and in the commit %.12s it is", q.Checkout.Commit)
	case in.class == classDiffers:
		return fmt.Sprintf("differs from the commit %.12s: it has sha256:%x", q.Checkout.Commit, sum)
	case in.class == classCircular:
		return fmt.Sprintf("is unexplained: only a cycle of steps made it, which need it themselves (sha256:%x)", sum)
	case q.Checkout != nil:
		return fmt.Sprintf("is unexplained: no step made it, and the commit does not have it (sha256:%x)", sum)
	}
	return fmt.Sprintf("is unexplained: no step made it, so it was built outside the farm (sha256:%x)", sum)
}

// cameFrom names the faulty steps that made a file.
func cameFrom(c *content) string {
	var each []string
	for _, s := range c.producers {
		if s.fault != "" && s.worker != "" {
			each = append(each, fmt.Sprintf("step %s by worker %s: %s", s.name(), quoted(s.worker), s.fault))
		} else if s.fault != "" {
			each = append(each, fmt.Sprintf("step %s: %s", s.name(), s.fault))
		}
	}
	return "came only from " + few(each, "; and ")
}

// countFailed counts the failure about a content, if only commands that failed have made it.
func (r *Report) countFailed(c *content) {
	worse := func(s *step) bool { return len(s.action.Refuted) > 0 || FaultOf(s.assurance) != FaultFailed }
	if !slices.ContainsFunc(c.producers, worse) {
		r.failedCommands++
	}
}

// hold applies the policy to every step, and to the build tool's inputs.
func (q *inquiry) hold(steps []*step, inputs []*input) {
	r, p := q.report, q.Policy
	if !q.Trust.Pinned && p.Clusters == nil && p.Builders == nil {
		r.fail("the policy names no farm to trust: name the farm with --cluster or --genesis, or list its key in the policy's clusters")
	}
	for _, s := range steps {
		e := s.evidence
		e.NowMillis, e.Stated, e.Source = q.Now.UnixMilli(), true, cmp.Or(s.recipe.Source, q.jobSource())
		for _, d := range s.recipe.Packages {
			e.Dependencies = append(e.Dependencies, policy.Package{URL: d.URL, SHA256: d.Digest.SHA256})
		}
		for _, v := range p.Check(&e) {
			r.Violations = append(r.Violations, Violation{Violation: v, Step: s.id()})
			r.fail("step %s breaks the policy's %s", s.name(), v)
		}
	}
	refused := map[identity]bool{}
	for _, in := range inputs {
		if sum := in.digest(); in.class == classTool && !p.AllowsToolInput(in.path, sum) && !refused[identity{sum, in.path}] {
			refused[identity{sum, in.path}] = true
			v := policy.Violation{Rule: "tool_inputs", Why: fmt.Sprintf("the build tool's input %s (sha256:%x) is not in the list", quoted(in.path), sum)}
			r.Violations = append(r.Violations, Violation{Violation: v, Step: in.by.id()})
			r.fail("step %s breaks the policy's %s", in.by.name(), v)
		}
	}
}
