//go:build !js

package check

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// matcher finds the steps of a graph that have the actions of a commit's jobs.
type matcher struct {
	*jobBook
	graph *graph
	read  map[*step]*jobStep
	found map[*commitJob]*jobSteps
}

// jobSteps is what a graph has of one job.
type jobSteps struct {
	// right has a derivation for each step with the job's action. The best verified comes first.
	right []*derivation
	// wrong has one for each other step with an output of the job.
	wrong []*derivation
	// blocked is a job that this job needs, directly or not, and for which the graph has no step.
	blocked *commitJob
}

func (b *jobBook) newMatcher(g *graph) *matcher {
	return &matcher{jobBook: b, graph: g, read: map[*step]*jobStep{}, found: map[*commitJob]*jobSteps{}}
}

// givers returns the jobs whose outputs a job gets.
func (b *jobBook) givers(j *commitJob) (needs []*commitJob) {
	for _, need := range j.Needs {
		gives := func(output string) bool {
			_, seen := j.Sees(need, output)
			return seen || within(j.Dir, path.Join(need.Dir, output))
		}
		if slices.ContainsFunc(need.Outputs(), gives) {
			needs = append(needs, b.jobs[need])
		}
	}
	return needs
}

// mayBe reports whether a step has an output of the job, or is a test like a job without outputs.
func (j *commitJob) mayBe(s *step) bool {
	return slices.ContainsFunc(s.recipe.Outputs, j.makes) || s.recipe.Test && len(j.Outputs()) == 0
}

// candidates returns the steps that may be the job's, the best verified first.
func (m *matcher) candidates(j *commitJob) (steps []*jobStep, _ error) {
	for _, s := range m.graph.steps {
		if s.Row != lineage.Alone || s.recipe == nil || s.result == nil || !j.mayBe(s) {
			continue
		}
		if m.read[s] == nil {
			read, err := m.graph.readJobStep(s)
			if err != nil {
				return nil, fmt.Errorf("step %s: %w", s.name(), err)
			}
			m.read[s] = read
		}
		steps = append(steps, m.read[s])
	}
	merit := func(s *jobStep) int {
		if s.fault != "" {
			return -1
		}
		return strength(s.assurance)
	}
	slices.SortStableFunc(steps, func(a, b *jobStep) int { return cmp.Compare(merit(b), merit(a)) })
	return steps, nil
}

// stepsOf compares each candidate of a job with the job's action. It matches the jobs that it needs first.
func (m *matcher) stepsOf(j *commitJob) (*jobSteps, error) {
	if m.found[j] != nil {
		return m.found[j], nil
	}
	out := new(jobSteps)
	m.found[j] = out
	givers := m.givers(j)
	for _, need := range givers {
		below, err := m.stepsOf(need)
		if err != nil {
			return nil, err
		}
		if below.right == nil && out.blocked == nil {
			out.blocked = cmp.Or(below.blocked, need)
		}
	}
	if out.blocked != nil {
		return out, nil
	}
	candidates, err := m.candidates(j)
	for _, s := range candidates {
		d, err := m.deriveOnce(j, s, givers)
		if err != nil {
			return nil, err
		}
		if d.digest == s.action.Digest && d.wrongPackages == nil {
			out.right = append(out.right, d)
		} else {
			out.wrong = append(out.wrong, d)
		}
	}
	return out, err
}

// deriveOnce derives the action of a job for one step. Of several runs of a needed job it takes the one whose outputs the step had.
func (m *matcher) deriveOnce(j *commitJob, s *jobStep, givers []*commitJob) (*derivation, error) {
	key := fmt.Sprint(j.file, j.Name, s.action.Digest, s.image != nil)
	needs := map[*commitJob]*jobStep{}
	for _, need := range givers {
		runs := m.found[need].right
		needs[need] = runs[max(0, slices.IndexFunc(runs, func(d *derivation) bool { return s.got(j, need, d.filled.result) }))].filled
		key += fmt.Sprint(needs[need].Build)
	}
	if m.derived[key] == nil {
		if len(m.derived) >= maxDerivations {
			return nil, fmt.Errorf("the proof has more than %d steps of jobs, which is the limit for a check with a clone", maxDerivations)
		}
		d, err := m.derive(j, s, needs)
		if err != nil {
			return nil, err
		}
		m.derived[key] = d
	}
	d := *m.derived[key]
	d.filled, d.needs = s, needs // the cache may be of another graph
	return &d, nil
}

// got reports whether the step, as a run of job j, had all files of a needed job's result.
func (s *jobStep) got(j, need *commitJob, result *build.Manifest) bool {
	return !slices.ContainsFunc(result.Outputs, func(o build.Output) bool {
		var seen bool
		o.Path, seen = j.Sees(need.Job, o.Path)
		return seen && o.Type != build.OutputDir && s.files[o.Path] != fileOf(o)
	})
}

// makers returns the first of the claims that holds, and the runs of its job that have the file at the claim's path.
func (m *matcher) makers(claims []claim, file lineage.Sum) (_ claim, runs []*derivation, _ error) {
	for _, c := range claims {
		found, err := m.stepsOf(c.commitJob)
		if err != nil {
			return c, nil, err
		}
		if runs = slices.DeleteFunc(slices.Clone(found.right), func(d *derivation) bool { return !c.madeBy(d.filled.step, file) }); len(runs) > 0 {
			return c, runs, nil
		}
	}
	return claims[0], nil, nil
}

func (c claim) madeBy(s *step, file lineage.Sum) bool {
	if len(s.result.Outputs) == 0 { // the bundle of a test is about its manifest
		return sha256.Sum256(s.result.Bytes()) == file
	}
	return slices.ContainsFunc(s.result.Outputs, func(o build.Output) bool {
		return o.Type == build.OutputFile && o.Path == c.output && o.Digest == file
	})
}

// chain returns the derivations that the last one rests on, each after those that it needs. It ends with the last.
func (m *matcher) chain(last *derivation) (all []*derivation) {
	seen := map[string]bool{}
	var visit func(d *derivation)
	visit = func(d *derivation) {
		key := strings.Join([]string{d.job.Name, d.filled.id()}, " ")
		if seen[key] {
			return
		}
		seen[key] = true
		for _, need := range m.givers(d.job) {
			runs := m.found[need].right
			visit(runs[slices.IndexFunc(runs, func(run *derivation) bool { return run.filled == d.needs[need] })])
		}
		all = append(all, d)
	}
	visit(last)
	return all
}

// outputPaths returns the paths at which the steps have a file with this digest.
func outputPaths(steps []*step, file lineage.Sum) (paths []string) {
	for _, s := range steps {
		for _, o := range s.result.Outputs {
			if o.Type == build.OutputFile && o.Digest == file && s.Row == lineage.Alone && !slices.Contains(paths, o.Path) {
				paths = append(paths, o.Path)
			}
		}
	}
	return paths
}
