package gate

import "slices"

// Repair says what Bazel can do about the causes of a red gate. Its paths begin at the execution root.
type Repair struct {
	// Ask lists the outputs that Bazel has kept from elsewhere. Without them, Bazel asks the farm.
	Ask []string
	// Rebuild lists the outputs whose steps are weak. The farm's cache would give Bazel those steps again.
	Rebuild []string
	// Flags send the actions to the farm that Bazel has run locally.
	Flags []string
}

// repairs collects a Repair.
type repairs struct {
	Repair
	local []*action
	// asked has the actions of Ask, and searched those that askBelow has met.
	asked, searched map[*action]bool
}

// note adds the repair of a cause. a is the graph's action for it.
func (r *repairs) note(f Finding, a *action) {
	earlier := f.Answer == nil && f.Upload == nil
	switch {
	case f.Kind == Weak:
		r.Rebuild = append(r.Rebuild, a.outputPaths()...)
	case f.Kind == Local && f.mapped:
		r.Flags = append(r.Flags, noPathMapping)
	case f.Kind == Local, f.Kind == Uploaded:
		r.noteLocal(a)
	case f.Kind == Outdated, f.Kind == Refuted && earlier:
		r.ask(a)
	}
}

// noteLocal adds an action without a step. It may have run locally, or its outputs may be from a cache.
func (r *repairs) noteLocal(a *action) {
	r.local = append(r.local, a)
	if len(a.staysLocal()) == 0 {
		r.ask(a)
	}
}

func (r *repairs) ask(a *action) {
	if !r.asked[a] {
		r.asked[a] = true
		r.Ask = append(r.Ask, a.outputPaths()...)
	}
}

// askBelow adds the commands below an old file that Bazel has not asked for in this run. The gate cannot see which of them are old too.
func (d *descent) askBelow(top *action) {
	seen := d.repairs.searched
	for queue := []*action{top}; len(queue) > 0; queue = queue[1:] {
		for _, in := range allInputs(queue[0]) {
			if in.maker == nil || seen[in.maker] || d.repairs.asked[in.maker] {
				continue
			}
			seen[in.maker] = true
			queue = append(queue, in.maker)
			if in.maker.command() && len(d.recorded[in.path]) == 0 && len(in.maker.staysLocal()) == 0 {
				d.repairs.ask(in.maker)
			}
		}
	}
}

func (r *repairs) result() Repair {
	return Repair{Ask: sortedSet(r.Ask), Rebuild: sortedSet(r.Rebuild), Flags: sortedSet(slices.Concat(r.Flags, remoteFlags(r.local)))}
}

func (a *action) outputPaths() (paths []string) {
	for _, o := range a.outputs {
		paths = append(paths, o.path)
	}
	return paths
}
