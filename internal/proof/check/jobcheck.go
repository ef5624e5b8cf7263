//go:build !js

package check

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// check checks the file as a job's file, if the commit has a job for it. Otherwise it returns false.
func (b *jobBook) check(q *inquiry) (claimed bool, _ error) {
	file := q.proof.File
	claims, err := b.claimsFor(q.at, q.Job, outputPaths(q.made.producers, file))
	if err != nil {
		return true, err
	}
	if claims == nil {
		if why := b.whyUnknown(q.at); why != "" {
			q.report.addDoubt(headline.UnreadJobs, why)
		}
		return false, nil
	}
	m := b.newMatcher(q.graph)
	c, runs, err := m.makers(claims, file)
	if err != nil {
		q.report.Fail("%v", err)
		return true, nil
	}
	runs = slices.DeleteFunc(runs, func(d *derivation) bool { return !slices.Contains(q.made.producers, d.filled.step) })
	q.report.Commit, q.report.Compared = b.Commit, true
	q.report.MadeBy = &MadeBy{Job: c.Name, File: c.file, Output: c.dir + c.output, renamed: c.renamed}
	if len(runs) == 0 {
		m.explain(q, c)
	} else {
		m.accept(q, runs)
	}
	return true, nil
}

// accept judges the steps of a job whose action is the commit's, and those of the jobs that it needs.
func (m *matcher) accept(q *inquiry, runs []*derivation) {
	r := q.report
	var steps, makers []*step
	var tools []*input
	chain := m.chain(runs[0])
	for _, d := range chain {
		s := d.filled.step
		if s.fault != "" {
			q.refuseFaulty(d)
			return
		}
		if !slices.Contains(steps, s) {
			steps, tools = append(steps, s), append(tools, packageIndexes(s)...)
		}
		m.noteFilled(r, d)
	}
	for _, d := range runs {
		makers = append(makers, d.filled.step)
	}
	r.describeSteps(steps, makers[0])
	m.listInputs(r, chain)
	q.checkProvenance(makers)
	if q.Tag != "" {
		q.checkWorkflow(tools)
	}
	q.checkLeaves(tools)
	q.judge(steps, tools)
}

func (q *inquiry) refuseFaulty(d *derivation) {
	made := &content{producers: []*step{d.filled.step}}
	q.report.Fail("the output of job %s %s", quoted(d.job.Name), cameFrom(made))
	q.report.countFailed(made)
}

// packageIndexes returns the files among a step's packages that gavel has written for the package managers.
func packageIndexes(s *step) (indexes []*input) {
	for _, in := range s.tree.inputs {
		if s.recipe.Beside && strings.HasPrefix(in.path, attest.DependenciesDir+"/") && !s.tree.packages[in.sum] {
			in.class, in.by = classTool, s
			indexes = append(indexes, in)
		}
	}
	return indexes
}

// noteFilled records what a step has filled in, if that weakens the claim.
func (m *matcher) noteFilled(r *Report, d *derivation) {
	job := quoted(d.job.Name)
	if d.unpinned && !slices.Contains(r.MadeBy.UnpinnedImages, d.Root) {
		r.MadeBy.UnpinnedImages = append(r.MadeBy.UnpinnedImages, d.Root)
	}
	r.MadeBy.RequestersPackages = r.MadeBy.RequestersPackages || d.uncheckedPackages
	if d.noConfig {
		r.addDoubt(headline.Incomplete, fmt.Sprintf("the evidence lacks the configuration of the image %.19s, so the variables of job %s cannot be compared with the commit. Prove the file again with gavel prove FILE --source CLONE", d.Root, job))
	}
	if submodule := m.unseenSubmodule(d); submodule != "" && len(d.git.files) == 0 { // a .git names the submodules' commits
		r.addDoubt(headline.NoSubmodule, fmt.Sprintf("job %s may read the submodule %s, whose files the clone lacks: run %s", job, quoted(submodule), gitcheckout.FetchSubmodules))
	}
}

// unseenSubmodule returns a submodule that the job may read, and that the clone has not checked out, or "".
func (b *jobBook) unseenSubmodule(d *derivation) string {
	for _, submodule := range b.unfetched {
		name, below := strings.CutPrefix(submodule, d.job.dir)
		if below && (d.release != "" || d.job.Inputs.MayHaveBelow(name)) && !b.ignored(d.job.dir, name+"/file", d.release != "") {
			return submodule
		}
	}
	return ""
}

// listInputs lists the commit's files that the jobs had, those that they lacked, and their files in .git.
func (m *matcher) listInputs(r *Report, chain []*derivation) {
	sources, git := map[string]lineage.Sum{}, map[Leaf]bool{}
	for _, d := range chain {
		for name, f := range d.files {
			id := identity{f.SHA256, f.Target}
			if _, ofGit := d.git.files[name]; ofGit {
				git[Leaf{name, hex.EncodeToString(f.SHA256[:])}] = true
			} else if c, _ := m.compare(d.job.dir+name, id); c == classSource || c == classRewritten {
				sources[d.job.dir+name] = id.digest()
			}
		}
		r.noteGit(d.git)
	}
	for _, name := range slices.Sorted(maps.Keys(m.Checkout.files)) {
		sum, had := sources[name]
		if !had {
			r.LeftOut = append(r.LeftOut, name)
			continue
		}
		r.Sources = append(r.Sources, Leaf{name, hex.EncodeToString(sum[:])})
		if sum == m.Checkout.files[name].written {
			r.Rewritten++
		}
	}
	r.Git = slices.SortedFunc(maps.Keys(git), func(a, b Leaf) int { return strings.Compare(a.Path+a.SHA256, b.Path+b.SHA256) })
}

// explain adds the failures of a file that its job has not made at this commit. They only help the reader: stepsOf has decided.
func (m *matcher) explain(q *inquiry, c claim) {
	r, j := q.report, c.commitJob
	if !slices.ContainsFunc(q.made.producers, func(s *step) bool { return s.fault == "" }) {
		r.Fail("the file %s", cameFrom(q.made))
		r.countFailed(q.made)
		return
	}
	wrong := slices.DeleteFunc(slices.Clone(m.found[j].wrong), func(d *derivation) bool { return !c.madeBy(d.filled.step, q.proof.File) })
	if need := m.found[j].blocked; need != nil {
		j, wrong = need, m.found[need].wrong
	}
	job := fmt.Sprintf("job %s of commit %.12s", quoted(j.Name), m.Commit)
	switch {
	case len(wrong) > 0:
		d := wrong[0]
		blobs := maps.Clone(q.graph.blobs)
		maps.Copy(blobs, d.blobs)
		var differences []string
		if d.wrongPackages != nil {
			differences = append(differences, d.wrongPackages.Error())
		}
		if d.digest != d.filled.action.Digest {
			differences = append(differences, Differences(d.digest, d.filled.action.Digest, blobs)...)
		}
		r.Fail("step %s is not %s: %s", d.filled.name(), job, strings.Join(append(differences, m.cure(q, d)), "; "))
	case j != c.commitJob:
		r.Fail("the file needs %s, but no step of the evidence made that job's outputs. %s", job, proveAgain)
	case c.output == "":
		r.Fail("%s has not made the file: the evidence has it only from step %s, which has other outputs", job, q.made.producers[0].name())
	default:
		r.Fail("%s makes %s, but the evidence has the file only from step %s, as another path or by another action. Run gavel run %s. If the file is no job's, give it a name that no job has",
			job, c.shown(), q.made.producers[0].name(), shown(j.Name))
	}
}

// cure says how the reader gets a file that passes.
func (m *matcher) cure(q *inquiry, d *derivation) string {
	ran := d.filled
	isPack := func(name string) bool { return strings.Contains(name, ".git/objects/pack/") }
	switch submodule := m.unseenSubmodule(d); {
	case !ran.recipe.MayBeJob() || ran.recipe.Source != "" || ran.recipe.Withheld:
		return fmt.Sprintf("the commit has a job for the file, so only gavel run %s makes it, and gavel submit does not", shown(d.job.Name))
	case !ran.recipe.LaterInputs:
		return "an older gavel has submitted the step, so this gavel cannot compare it with the commit: run the job again"
	case submodule != "":
		return fmt.Sprintf("the clone lacks the submodule %s: run %s", quoted(submodule), gitcheckout.FetchSubmodules)
	case slices.ContainsFunc(slices.Collect(maps.Keys(ran.files)), isPack):
		return "the step had the whole history in .git, which cannot be compared. Remove the line !/.git from " + ignoreName
	case q.proof.Commit != "" && q.proof.Commit != m.Commit:
		return fmt.Sprintf("the proof is for commit %s: check out the proof's commit", q.proof.Commit)
	}
	return fmt.Sprintf("the file was built from another commit, with uncommitted changes, or by gavel submit. Check out its commit, or make it again with gavel run %s. "+
		"If your clone lacks tags or history, run git fetch --tags, with --unshallow if it is shallow. For a job of another file than %s, give --job FILE", shown(d.job.Name), d.job.file)
}

// listsDownload reports whether a job of the commit downloads a file with this digest.
func (b *jobBook) listsDownload(at location, sum lineage.Sum) bool {
	usual, others := b.jobFiles(at)
	for _, j := range b.jobsOf(append(usual, others...)...) {
		for _, download := range j.Downloads() {
			if download.SHA256 == sum {
				return true
			}
		}
	}
	return false
}
