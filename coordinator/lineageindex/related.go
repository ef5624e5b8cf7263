package lineageindex

import (
	"slices"

	"gavel/internal/proof/lineage"
)

// A team's members may read each other's steps, but a proof follows only one account's steps. This file finds those steps for package gather.

// distance ranks a producer by its relation to the caller, and lower is better. It returns 0 if p.mine is set, 1 if
// only p.beside is set, and otherwise 2.
func (p *producer) distance() int {
	if p.mine {
		return 0
	} else if p.beside {
		return 1
	}
	return 2
}

// addBeside adds the last steps of the caller's proof (q.beside) to the map `found`. If such a step made a file that is
// a key of the map, the step is appended to that file's producers. Steps that are not in the index are skipped.
// addBeside returns the runs of the other steps.
func (q *question) addBeside(found map[lineage.Sum][]producer) (runs []*run, _ error) {
	for _, s := range q.beside {
		r, err := q.Index.delivered(s)
		if err != nil {
			return nil, err
		} else if r == nil {
			continue
		}
		m, err := q.Index.result(r.key)
		if err != nil {
			return nil, err
		}
		for file, path := range namesOf(m) {
			if others, wanted := found[file]; wanted {
				found[file] = append(others, producer{maker: maker{r, path}})
			}
		}
		runs = append(runs, r)
	}
	return runs, nil
}

// relate records, for each producer in `found` that the caller may read, who has requested or received its result. It
// sets producer.mine for the caller, and producer.beside for the owners of the last steps of the caller's proof. The
// argument `last` holds the runs of those steps.
func (q *question) relate(found map[lineage.Sum][]producer, last []*run) error {
	var runs []*run
	for _, all := range found {
		for _, p := range all {
			if q.right(p.run) != public {
				runs = append(runs, p.run)
			}
		}
	}
	mine, beside, asked := map[*run]bool{}, map[*run]bool{}, map[owner]bool{}
	err := q.markReceived(q.self, runs, mine)
	for _, r := range last {
		if err == nil && !asked[r.owner] && q.right(r) != public && r.Account != q.caller {
			asked[r.owner], err = true, q.markReceived(r.owner, runs, beside)
		}
	}
	asker := slices.ContainsFunc(last, func(r *run) bool { return r.Account == q.caller })
	for _, all := range found {
		ofMine, ofBeside := map[lineage.Sum]bool{}, map[lineage.Sum]bool{} // all runs of one action get the same flags
		for _, p := range all {
			if a := p.Action.SHA256; a != (lineage.Sum{}) {
				ofMine[a], ofBeside[a] = ofMine[a] || mine[p.run], ofBeside[a] || beside[p.run]
			}
		}
		for i := range all {
			if p := &all[i]; q.right(p.run) != public {
				p.mine = mine[p.run] || ofMine[p.Action.SHA256]
				p.beside = beside[p.run] || ofBeside[p.Action.SHA256] || asker && p.mine
			}
		}
	}
	return err
}

// markReceived sets marked[r] for each run r that the owner requested, or whose result the owner got from the cache. The jobs of one
// CI rule count as one owner, because a runner may keep Bazel's outputs for the next job.
func (q *question) markReceived(o owner, runs []*run, marked map[*run]bool) error {
	rule := q.ruleOf(o)
	var steps []lineage.Step
	for _, r := range runs {
		if r.Account == o.Account || rule != "" && q.ruleOf(r.owner) == rule {
			marked[r] = true
		} else if !marked[r] {
			steps = append(steps, r.Step)
		}
	}
	hits, err := q.filterGiven(o.Account, steps)
	given := map[lineage.Step]bool{}
	for _, s := range hits {
		given[s] = true
	}
	if err == nil && rule != "" && len(steps) > 0 && q.Farm.Hits != nil { // q.filterGiven no longer knows a job's hits once the job's account has closed
		got, err := q.Farm.Hits.Of(q.ctx, o.Job)
		if err != nil {
			return err
		}
		for _, s := range steps {
			given[s] = given[s] || got(s.Build, s.Row)
		}
	}
	for _, r := range runs {
		marked[r] = marked[r] || given[r.Step]
	}
	return err
}

// ruleOf returns an owner's CI rule. It returns "" if the owner is not a CI job, or is isolated.
func (q *question) ruleOf(o owner) string {
	rule, known := q.rules[o]
	if !known && !o.Isolated && o.Job != (lineage.Sum{}) {
		rule, _ = q.jobOf(o)
		q.rules[o] = rule
	}
	return rule
}
