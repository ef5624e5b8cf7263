//go:build !js

package check

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// JobFarm is a farm that a search for the steps of jobs can ask.
type JobFarm interface {
	lineage.Farm
	// Runs returns the confirmed runs of these actions.
	Runs(ctx context.Context, actions []lineage.Sum) ([]lineage.Producer, error)
	// AddImages adds to p the configurations of its jobs' images, as far as the farm has them.
	AddImages(ctx context.Context, p *lineage.Proof) error
}

// FindJob returns a proof with the steps of the file's job at the reader's commit, and of the jobs that it needs. It
// also returns the job's step. `found` has some steps that made the file's bytes. If the commit has no job for the file, or
// the farm lacks its steps, FindJob returns nil, and the check of `found` says why. r.Checkout must be set. `last`, unless zero,
// is the build that must have the job's step.
func (r *Request) FindJob(ctx context.Context, farm JobFarm, found *lineage.Proof, last build.ID) (*lineage.Proof, lineage.Step, error) {
	b, at := r.Checkout.jobs.(*jobBook), r.location()
	s := &search{farm: farm, pool: *found, asked: map[lineage.Sum]bool{}}
	for more := true; more; {
		if err := farm.AddImages(ctx, &s.pool); err != nil {
			return nil, lineage.Step{}, err
		}
		g := s.graph()
		claims, _ := b.claimsFor(at, r.Job, outputPaths(g.steps, found.File)) // the check reports the error
		if claims == nil {
			break
		}
		m := b.newMatcher(g)
		_, runs, err := m.makers(claims, found.File)
		if err != nil {
			break
		}
		runs = slices.DeleteFunc(runs, func(d *derivation) bool { return last != build.ID{} && d.filled.Build != last })
		if len(runs) > 0 {
			return s.only(m.chain(runs[0])), runs[0].filled.Step, nil
		}
		if more, err = s.widen(ctx, m); err != nil {
			return nil, lineage.Step{}, err
		}
	}
	return nil, lineage.Step{}, nil
}

// search collects steps until those of a job are among them. Nothing is verified yet.
type search struct {
	farm  JobFarm
	pool  lineage.Proof
	asked map[lineage.Sum]bool // actions and files
}

// graph returns the pool's steps that ran alone, with their recipes.
func (s *search) graph() *graph {
	g := newGraph(&s.pool)
	g.listings = map[lineage.Sum]*lineage.Directory{} // namesAt reads directories
	g.steps = slices.DeleteFunc(g.steps, func(x *step) bool {
		if x.broken == nil && x.Row == lineage.Alone && len(x.action.Refuted) == 0 {
			x.recipe, x.broken = g.blobs.Recipe(x.action.Digest)
		}
		return x.broken != nil || x.recipe == nil
	})
	return g
}

// widen adds further steps to the pool, and reports whether there were any. It asks for the actions that the commit's jobs
// have. Another step must fill in parts of such an action, so it also asks who made the file and the outputs of the needs.
func (s *search) widen(ctx context.Context, m *matcher) (bool, error) {
	var actions []lineage.Sum
	files := []lineage.Sum{s.pool.File}
	jobs := slices.SortedFunc(maps.Keys(m.found), func(a, b *commitJob) int { return cmp.Or(cmp.Compare(a.file, b.file), cmp.Compare(a.Name, b.Name)) })
	for _, j := range jobs {
		found := m.found[j]
		for _, d := range found.wrong {
			actions = append(actions, d.digest)
		}
		if found.blocked != nil {
			files = append(files, m.neededNames(j)...)
		}
	}
	for _, j := range jobs {
		if found := m.found[j]; found.blocked == nil && found.right == nil && found.wrong == nil {
			actions = append(actions, m.guessActions(j)...)
		}
	}
	runs, err := s.farm.Runs(ctx, s.unasked(actions))
	if err != nil {
		return false, err
	}
	if added, err := s.add(ctx, runs); added || err != nil {
		return added, err
	}
	makers, err := s.farm.Producers(ctx, s.unasked(files))
	if err != nil {
		return false, err
	}
	return s.add(ctx, slices.DeleteFunc(makers, func(p lineage.Producer) bool {
		return !slices.ContainsFunc(jobs, func(j *commitJob) bool { return j.makes(p.Path) })
	}))
}

// guessActions returns likely actions of a job of which the graph has no step. The steps of other jobs fill in the limits
// and the image. The steps that are known may all be older than a job's need, and then none of their inputs leads to it.
func (m *matcher) guessActions(j *commitJob) (actions []lineage.Sum) {
	type filling struct {
		lineage.Resources
		root string
	}
	tried := map[filling]bool{}
	for _, s := range m.graph.steps {
		f := filling{s.recipe.Resources, s.recipe.Root}
		if tried[f] {
			continue
		}
		tried[f] = true
		if d, err := m.deriveOnce(j, &jobStep{step: s}, m.givers(j)); err == nil { // the check reports the errors of real steps
			actions = append(actions, d.digest)
		}
	}
	return actions
}

// neededNames returns the names under which the farm knows the inputs that the candidates of a job have from its needs.
func (m *matcher) neededNames(j *commitJob) (names []lineage.Sum) {
	candidates, _ := m.candidates(j) // makers has read them
	for _, s := range candidates {
		for _, need := range m.givers(j) {
			for _, output := range need.Outputs() {
				if seen, ok := j.Sees(need.Job, output); ok {
					names = append(names, s.namesAt(seen, &m.graph.shapes)...)
				} else {
					names = append(names, s.namesAt(".", &m.graph.shapes)...)
				}
			}
		}
	}
	return names
}

// namesAt returns the name of the step's input at a path, and the digests of a few files there.
func (s *jobStep) namesAt(p string, shapes *lineage.Shapes) (names []lineage.Sum) {
	const few = 16
	if f, isFile := s.files[p]; isFile {
		return f.AsWhole().Names()
	}
	if shape, err := shapes.Of(s.dirs[p], 0); err == nil { // the step may lack the directory
		names = lineage.Whole{Path: p, Shape: shape}.Names()
	}
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		if f := s.files[name]; (p == "." || within(name, p)) && !f.Anonymous() && !inGit(name) && len(names) < few {
			names = append(names, f.SHA256)
		}
	}
	return names
}

func (s *search) unasked(sums []lineage.Sum) []lineage.Sum {
	return slices.DeleteFunc(sums, func(sum lineage.Sum) bool {
		again := s.asked[sum]
		s.asked[sum] = true
		return again
	})
}

// add fetches the evidence of the steps that the caller may use, and reports whether one of them is new.
func (s *search) add(ctx context.Context, steps []lineage.Producer) (bool, error) {
	seen := map[lineage.Step]bool{}
	for _, b := range s.pool.Builds {
		seen[lineage.Step{Build: b.ID, Row: lineage.Alone}] = true
	}
	steps = slices.DeleteFunc(steps, func(p lineage.Producer) bool {
		again := seen[p.Step]
		seen[p.Step] = true
		return again || p.Row != lineage.Alone || p.Refuted || !p.Readable || p.Assurance.Verdict == assurance.Pending || p.Assurance.Failed
	})
	if len(steps) == 0 {
		return false, nil
	}
	got, err := s.farm.Evidence(ctx, steps)
	if errors.Is(err, lineage.ErrExpired) && len(steps) > 1 { // the farm lists expired steps last
		return s.add(ctx, steps[:len(steps)/2])
	} else if errors.Is(err, lineage.ErrExpired) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	s.pool.Status = got.Status
	s.pool.Builds = slices.Concat(s.pool.Builds, got.Builds)
	s.pool.Blobs = slices.Concat(s.pool.Blobs, got.Blobs)
	return true, nil
}

// only returns the pool with just the steps of the derivations.
func (s *search) only(chain []*derivation) *lineage.Proof {
	p := s.pool
	p.Builds = nil
	for _, b := range s.pool.Builds {
		b.Actions = slices.DeleteFunc(slices.Clone(b.Actions), func(a lineage.Action) bool { return len(a.Refuted) > 0 })
		if slices.ContainsFunc(chain, func(d *derivation) bool { return d.filled.Build == b.ID }) {
			p.Builds = append(p.Builds, b)
		}
	}
	p.Trim()
	return &p
}
