package lineageindex

import (
	"slices"

	"gavel/internal/proof/lineage"
)

// A team may read all its steps, but a proof follows those of one account. See package walk.

// distance is 0 for the caller's own producer, 1 if the owner of a step in the question has the producer, and otherwise 2.
func (p *producer) distance() int {
	if p.mine {
		return 0
	} else if p.beside {
		return 1
	}
	return 2
}

// addBeside adds the question's steps to the producers of their files, and returns those that the index has.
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
		for file, path := range filesOf(m) {
			if others, wanted := found[file]; wanted {
				found[file] = append(others, producer{maker: maker{r, path}})
			}
		}
		runs = append(runs, r)
	}
	return runs, nil
}

// relate sets mine and beside of the producers that the caller may read. last are the runs of the question's steps.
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
	err := q.had(q.self, runs, mine)
	for _, r := range last {
		if err == nil && !asked[r.owner] && q.right(r) != public && r.Account != q.caller {
			asked[r.owner], err = true, q.had(r.owner, runs, beside)
		}
	}
	asker := slices.ContainsFunc(last, func(r *run) bool { return r.Account == q.caller })
	for _, all := range found {
		ofMine, ofBeside := map[lineage.Sum]bool{}, map[lineage.Sum]bool{} // any run of an action stands for the others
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

// had marks the runs that an owner ordered, or whose results it got from the cache. The jobs of one CI rule count as
// one owner, because a runner may keep Bazel's outputs for the next job.
func (q *question) had(o owner, runs []*run, marked map[*run]bool) error {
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
	if err == nil && rule != "" && len(steps) > 0 && q.Farm.Hits != nil { // the records of answers forget a job when its account ends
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

// ruleOf returns the rule of an owner that is a CI job and not isolated, or "".
func (q *question) ruleOf(o owner) string {
	rule, known := q.rules[o]
	if !known && !o.Isolated && o.Job != (lineage.Sum{}) {
		rule, _ = q.jobOf(o)
		q.rules[o] = rule
	}
	return rule
}
