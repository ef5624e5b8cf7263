package resultcheck

import (
	"fmt"
	"slices"
)

// Repair says what to delete or change, so that another run of Bazel can fix a failed gate. Its paths are relative to
// the execution root.
type Repair struct {
	// Ask lists the outputs that Bazel has kept from an earlier run or a cache. Once they are deleted, Bazel asks the farm
	// for them.
	Ask []string
	// Rebuild lists the outputs whose steps were not checked well enough. Deleting them is not enough, because the farm's
	// cache would return the same steps.
	Rebuild []string
	// Flags are the flags of Bazel that send its locally run actions to the farm.
	Flags []string
}

// repairs is a Repair that is being built.
type repairs struct {
	Repair
	local []*action
	// asked holds the actions whose outputs are in Ask. searched holds the actions that askBelow has visited.
	asked, searched map[*action]bool
}

// note adds the repair for a finding. a is the finding's action in Bazel's graph.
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

// askBelow adds to Repair.Ask the commands that an outdated file depends on, unless Bazel has asked the farm for them
// in this run. The gate cannot tell which of them are outdated too.
func (g *graphWalk) askBelow(top *action) {
	seen := g.repairs.searched
	for queue := []*action{top}; len(queue) > 0; queue = queue[1:] {
		for _, in := range allInputs(queue[0]) {
			if in.maker == nil || seen[in.maker] || g.repairs.asked[in.maker] {
				continue
			}
			seen[in.maker] = true
			queue = append(queue, in.maker)
			if in.maker.command() && len(g.recorded[in.path]) == 0 && len(in.maker.staysLocal()) == 0 {
				g.repairs.ask(in.maker)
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

// Fingerprint returns a text that changes with the content of an output on disk. It returns "" if the output is not there.
func Fingerprint(execRoot, name string) string {
	c := (&disk{execRoot: execRoot, read: map[string]*content{}}).content(name)
	if c == nil {
		return ""
	}
	return fmt.Sprintf("%x", c.sum())
}
