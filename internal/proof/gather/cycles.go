package gather

import (
	"cmp"
	"slices"
)

// breakCycles continues the walk when no new files remain to be looked up, and returns the files whose next producer
// should be tried. At that point, each unsettled file waits either for a source that nobody can explain (a stray file),
// or for other files in a cycle. A step that copies a file forms such a cycle.
//
// breakCycles picks one file from each waiting group. If a group has no untried producer, no step made its files from
// other files, so its topmost file becomes a leaf.
func (w *walker) breakCycles() (level []*file) {
	for len(level) == 0 {
		if w.open = slices.DeleteFunc(w.open, func(f *file) bool { return f.settled }); len(w.open) == 0 {
			break
		}
		groups := lowestCycles(w.open)
		strays := slices.DeleteFunc(slices.Concat(groups...), func(f *file) bool { return !f.stray })
		if level = w.filesWithAlternatives(strays); len(level) > 0 {
			break
		}
		for _, group := range groups {
			if f := slices.MinFunc(group, byNextProducer); len(f.untried) > 0 {
				level = append(level, f)
			} else {
				f.settle(nil)
			}
		}
	}
	return level
}

// filesWithAlternatives finds a way around the given files, whose origin is unknown. It follows them to the files that
// were built from them, and returns the nearest ones that a sound, untried step has also made. For example, after a
// comment has changed, two steps have made the same object file, but only one of them read the commit's source.
func (w *walker) filesWithAlternatives(below []*file) (level []*file) {
	for seen := map[*file]bool{}; len(below) > 0 && len(level) == 0; {
		var above []*file
		for _, f := range below {
			for _, s := range f.readers {
				for _, made := range s.offers {
					if !made.settled && !seen[made] {
						seen[made], above = true, append(above, made)
					}
				}
			}
		}
		level = slices.DeleteFunc(slices.Clone(above), func(f *file) bool {
			return len(f.untried) == 0 || w.priority(f, f.untried[0]) != rankSound
		})
		below = above
	}
	return level
}

// byNextProducer orders files by the next untried step that made each of them. A step with a lower rank comes first,
// and then a step with more confirmations. In a tie, the file nearer to the top of the graph comes first.
func byNextProducer(a, b *file) int {
	if len(a.untried) == 0 || len(b.untried) == 0 {
		return cmp.Or(len(b.untried)-len(a.untried), a.number-b.number)
	}
	x, y := a.untried[0], b.untried[0]
	return cmp.Or(rank(x)-rank(y), y.Assurance.Confirmations-x.Assurance.Confirmations, a.number-b.number)
}

// lowestCycles returns the strongly connected groups of unsettled files that wait for no other group
// (Tarjan, "Depth-first search and linear graph algorithms", 1972).
func lowestCycles(open []*file) (groups [][]*file) {
	const grouped = -1
	place := map[*file]int{} // on the stack, or grouped
	var stack []*file
	// visit returns the lowest place that f reaches, and whether it reaches a finished group.
	var visit func(f *file) (low int, above bool)
	visit = func(f *file) (low int, above bool) {
		if at, seen := place[f]; seen && at == grouped {
			return len(stack), true
		} else if seen {
			return at, false
		}
		at := len(stack)
		place[f], low, stack = at, at, append(stack, f)
		for _, s := range f.tried {
			for _, in := range s.inputs {
				if !in.settled {
					l, a := visit(in)
					low, above = min(low, l), above || a
				}
			}
		}
		if low < at {
			return low, above
		}
		if !above {
			groups = append(groups, slices.Clone(stack[at:]))
		}
		for _, member := range stack[at:] {
			place[member] = grouped
		}
		stack = stack[:at]
		return at, true
	}
	for _, f := range open {
		visit(f)
	}
	return groups
}
