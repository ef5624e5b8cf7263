package upload

import (
	"slices"

	"gavel/cas/tree"
)

// Complete returns the entries of a commit, plus the entries that Upload adds to a scanned directory: Made, Added, and
// the parent directories of outputs. It also sets Action.Anew. Dir must contain the commit's scripts. `instead` maps
// the added files to their local paths.
func (o *Inputs) Complete(committed []tree.Entry) (all []tree.Entry, instead map[string]tree.Instead, err error) {
	s := &selection{outputs: map[string]bool{}}
	for _, p := range o.Action.Declared() {
		s.outputs[p] = true
	}
	all = slices.Clone(committed)
	for i, e := range all {
		if e.Type == tree.File && s.isOutput(e.Path) {
			all[i].OffsetSeconds = tree.MinOffsetSeconds // as in offsetSeconds
		}
	}
	all, _ = o.addOutputDirs(o.replaceProducts(s, all))
	all, err = o.insertAdded(s, all)
	o.Action.Anew = slices.ContainsFunc(all, func(e tree.Entry) bool { return s.isOutput(e.Path) })
	return all, s.instead, err
}
