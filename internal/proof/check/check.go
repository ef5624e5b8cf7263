package check

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/internal/base/shortid"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/policy"
)

// Options says whom the reader trusts and what the reader requires. The zero value demands the full bar.
type Options struct {
	Trust   dossier.Trust // if Trust has no genesis, the proof's genesis is used; Trust.Key is ignored
	Cluster *build.ID
	// StatusLists are status lists from outside the proof. The check uses the newest of these and the proof's own list.
	StatusLists [][]byte
	Policy      *policy.Policy
	Now         time.Time // the time against which a policy's max_age is measured
	Checkout    *Checkout
	// Path is where the reader has the file, or empty. It tells which step counts. Job is as in Request.
	Path, Job string
	Bar       requirement.Bar
	// AllowUnexplained makes the check report inputs of unknown origin without failing. An input from a faulty step is still a failure.
	AllowUnexplained bool
	// Tag is an optional Git tag. If it is set, the file must have been built or fetched by a CI job that ran the policy's workflow for
	// this tag. Checkout must then hold the tag's commit.
	Tag string

	shared  bool // allow the proof to contain steps of other files too
	lenient bool // an input from a faulty step counts as unexplained, unless the step was refuted or withdrawn
	// inWorkspace, unless nil, reports whether the reader's Bazel workspace has a source file with this path and digest.
	inWorkspace func(path string, sum lineage.Sum) bool
	// bundled is the build of a bundle. It must have the last step, and the caller has applied the policy to it.
	bundled build.ID
}

type inquiry struct {
	Options
	proof   *lineage.Proof
	report  *Report
	farm    *dossier.Farm
	graph   *graph
	builds  map[build.ID]*dossier.Build
	at      location // of the file
	made    *content // the steps that may have made the file
	unclear error    // why the commit names no single job for the file

	answered    bool // the release's CI job is verified, so it vouches for the inputs that the build tool wrote or fetched
	untraceable bool // the check failed so early that Trace returns no graph
	unmade      bool // the only failure is that no step made the file
}

// File decodes the proof in raw, and checks it like Proof.
func File(raw []byte, file lineage.Sum, o Options) *Report {
	p, err := lineage.Decode(raw)
	if err != nil {
		return Failed(file, err)
	}
	return Proof(p, file, o)
}

// Failed returns a failed report, with err as the reason, for a file that has no usable proof.
func Failed(file lineage.Sum, err error) *Report {
	r := newReport(file)
	r.Fail("%v", err)
	return r
}

// Proof checks that p shows where the file with this SHA-256 came from.
func Proof(p *lineage.Proof, file lineage.Sum, o Options) *Report {
	return startCheck(p, file, o).finish()
}

// startCheck performs the first half of a check: it verifies the proof's evidence. Only the second half, inquiry.finish,
// needs the checkout.
func startCheck(p *lineage.Proof, file lineage.Sum, o Options) *inquiry {
	q := newInquiry(p, file, o)
	if q.proof.File != file {
		q.report.Fail("the proof is for another file, sha256:%x", p.File)
	}
	q.inTurn(q.openFarm, q.checkEvidence)
	return q
}

// finish checks where each input came from, and completes the report. It does nothing if the evidence has already failed.
func (q *inquiry) finish() *Report {
	if !q.report.Verified() {
		return q.report
	}
	q.describeLog()
	if !q.findMakers() {
		return q.report
	}
	if c := q.Checkout; c != nil && c.jobs != nil {
		var claimed bool
		if claimed, q.unclear = c.jobs.check(q); q.unclear != nil {
			q.report.Fail("%v", q.unclear)
		}
		if claimed {
			q.untraceable = true
			return q.report
		}
	}
	return q.followInputs()
}

// findMakers sets q.made. It adds a failure and returns false if no step has made the file where the reader has it.
func (q *inquiry) findMakers() bool {
	top := ""
	if q.Checkout != nil {
		top = q.Checkout.top
	}
	q.at, q.made = locate(q.Path, top), &content{node: node{either: true}}
	all := q.graph.contents[identity{sum: q.proof.File}].producers
	for _, s := range all {
		if (q.bundled == build.ID{} || s.Build == q.bundled) && q.at.admits(s, q.proof.File) {
			q.made.addProducer(s)
		}
	}
	if q.untraceable = len(q.made.producers) == 0; q.untraceable && q.at.ofBazel != "" {
		q.report.Fail("no step of the evidence made %s. Step %s made the same bytes at another path", quoted(q.at.ofBazel), all[0].name())
	} else if q.untraceable {
		q.report.Fail("the steps are not those of build %s", shortid.Of(q.bundled))
	}
	return !q.untraceable
}

// followInputs checks a file that no job declares. Each input of a step must be a file of the commit, the output of
// another step, or on the table of package stepdemands.
func (q *inquiry) followInputs() *Report {
	made := q.made
	if err := q.graph.locateTrees(q.Checkout); err != nil {
		q.report.Fail("%v", err)
		q.untraceable = true
		return q.report
	}
	q.markDownloads()
	steps, inputs := q.graph.resolve(made, q.Checkout)
	if err := q.graph.work.err; err != nil {
		q.report.Fail("%v", err)
		q.untraceable = true
		return q.report
	}
	if len(steps) == 0 {
		q.report.Fail("the file %s", cameFrom(made))
		q.report.countFailed(made)
		return q.report
	}
	q.report.describeSteps(steps, made.needs[0].step)
	q.checkProvenance(slices.DeleteFunc(slices.Clone(made.producers), func(s *step) bool { return s.fault != "" }))
	q.untraceable = !q.report.Verified()
	q.findRunfileSources(inputs)
	if q.Tag != "" {
		q.checkWorkflow(inputs)
	}
	q.checkCommit(made, steps)
	q.checkLeaves(inputs)
	q.checkLeftOut(steps, inputs)
	q.judge(steps, inputs)
	return q.report
}

// openFarm identifies the farm, and chooses the newest status list.
func (q *inquiry) openFarm() {
	g, err := dossier.ReadGenesis(q.proof.Genesis)
	if err != nil {
		q.report.Fail("%v", err)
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
			q.report.Fail("the proof is for cluster %x, not %x: it belongs to another farm", id, want)
			return
		}
	}
	t.Genesis, t.Key = g, nil
	t.AllowTrial = t.AllowTrial || q.Policy != nil && q.Policy.Simulated
	q.report.trialAllowed = g.Simulated && t.AllowTrial && !t.Owns(id)
	q.report.Farm = &Farm{Name: g.Name, Cluster: hex.EncodeToString(id[:]), Named: t.Names(id), Simulated: g.Simulated}
	if q.farm, err = dossier.OpenFarm(t, q.proof.Status); err != nil {
		q.report.Fail("%v", err)
		return
	}
	newest, err := q.farm.With(q.StatusLists...)
	if errors.Is(err, checkfailure.ErrLost) {
		q.openBuilds() // with the proof's own list, so that a recovery is not blamed for forged evidence
	}
	if err != nil && q.report.Verified() {
		q.report.Fail("%v", err)
	}
	q.farm = newest
}

// checkEvidence verifies the builds, checks each step against its build, reads the steps' inputs, and refuses records that the file does
// not need. It stops at the first stage that fails, so it never expands input directories that the farm has not signed.
func (q *inquiry) checkEvidence() {
	q.inTurn(q.openBuilds, q.bindSteps, q.checkRevokedKeys, q.needMaker, q.readInputs, q.refuseUnneeded)
}

func (q *inquiry) inTurn(checks ...func()) {
	for _, next := range checks {
		if q.report.Verified() {
			next()
		}
	}
}

func (q *inquiry) openBuilds() {
	q.builds = map[build.ID]*dossier.Build{}
	for i, b := range checkBuilds(q.farm, q.proof.Builds) {
		id := q.proof.Builds[i].ID
		q.builds[id] = b
		if b != nil && len(q.report.Failures) < maxBriefFailures { // past the limit, checkBuilds skips builds unpredictably
			for _, why := range b.Report.Failures {
				q.report.Fail("build %s: %s", shortid.Of(id), why)
			}
		}
	}
}

func (q *inquiry) bindSteps() {
	q.graph = newGraph(q.proof)
	var bound *binder
	for i, s := range q.graph.steps {
		if i == 0 || s.Build != q.graph.steps[i-1].Build {
			bound = &binder{graph: q.graph, build: q.builds[s.Build]}
		}
		err := s.broken
		if err == nil {
			err = bound.bind(s)
		}
		if err != nil {
			q.report.Fail("step %s: %v", s.name(), err)
		} else if s.Build == q.bundled {
			q.graph.producedManifest(s)
		}
	}
}

func (q *inquiry) needMaker() {
	if q.report.Release == nil && q.graph.contents[identity{sum: q.proof.File}] == nil {
		q.report.Fail("no step of the proof made the file")
		q.unmade = true
	}
}

func (q *inquiry) readInputs() {
	if q.report.Release != nil {
		q.readRecipes()
		return
	}
	if err := q.graph.loadInputs(q.proof.File).work.err; err != nil {
		q.report.Fail("%v", err)
		return
	}
	for _, s := range q.graph.steps {
		switch {
		case s.Row == lineage.Alone && s.recipe != nil && s.isShift():
			q.report.Fail("step %s: its build is a shift (a batch of actions), so the step must name one of its rows", s.name())
		case s.broken != nil && s.fault == "": // the inputs of a faulty step are not followed
			q.report.Fail("step %s: %v", s.name(), s.broken)
		}
	}
}

// isShift reports whether a step ran a shift. Without the command, the name of the first output tells.
func (s *step) isShift() bool {
	r := s.recipe
	return r.IsShift() || r.LacksCommand() && slices.Contains(r.Outputs, attest.EndsSubject)
}

func (q *inquiry) refuseUnneeded() {
	if q.shared && q.proof.Release == nil {
		return
	}
	for _, s := range q.graph.steps {
		if !s.needed && !q.shared {
			q.report.Fail("the proof has step %s, which the file does not need", s.name())
		}
	}
	for i := range q.proof.Builds {
		b := &q.proof.Builds[i]
		if q.builds[b.ID] == nil && len(b.Transcript)+len(b.Manifest)+len(b.Ends)+len(b.Provenances) > 0 {
			q.report.Fail("the proof has evidence of build %s, but lacks that build's summary", shortid.Of(b.ID))
		} else if len(b.Ends) > 0 && !hasGenuineEnds(b) {
			q.report.Fail("the proof's list of exit statuses does not match build %s", shortid.Of(b.ID))
		}
	}
	if broken := slices.ContainsFunc(q.graph.steps, func(s *step) bool { return s.broken != nil }); broken || !q.report.Verified() {
		return
	}
	used := q.graph.usedBlob
	if r := q.proof.Release; r != nil {
		q.checkReleaseClaims(r)
		used = q.proof.Needed(q.graph.blobs)
	}
	for _, sum := range wire.SortedKeys(q.graph.blobs, wire.Compare32) {
		if !used[sum] && len(q.report.Failures) < maxBriefFailures {
			q.report.Fail("the proof has the blob %x, which no step needs", sum)
		}
	}
}

// checkReleaseClaims adds a failure if a release's proof has an image that no step used, or an unreadable record of a CI job.
func (q *inquiry) checkReleaseClaims(r *lineage.Release) {
	ran := map[string]bool{}
	for _, s := range q.graph.steps {
		if action, err := lineage.ParseAction(q.graph.blobs[s.action.Digest]); err == nil {
			ran[action.Root] = true
		}
	}
	for _, config := range r.Images {
		if image := fmt.Sprintf("sha256:%x", sha256.Sum256(config)); !ran[image] {
			q.report.Fail("the proof has the configuration of the image %s, in which no step ran", image)
		}
	}
	if _, err := cirun.Read(r.Run); err != nil && len(r.Run) > 0 {
		q.report.Fail("%v", err)
	}
}

// hasGenuineEnds reports whether b.Ends has the digest that the build's manifest records for its first output. b.Ends
// lists the exit statuses in a build with many actions.
func hasGenuineEnds(b *lineage.Build) bool {
	var m build.Manifest
	return wire.Decode(b.Manifest, &m) == nil && len(m.Outputs) > 0 && m.Outputs[0].Digest == sha256.Sum256(b.Ends)
}
