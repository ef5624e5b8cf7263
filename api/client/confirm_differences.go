package client

import (
	"context"
	"encoding/hex"
	"strings"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/resultdiff"
	"gavel/verify/compareresults"
)

// maxDifferencesNamed limits the results whose runs one check compares. The report's text lists no more.
const maxDifferencesNamed = 20

// nameDifferences sets Differing and Matching for the results that do not reproduce. It only explains a finding, so it
// ignores errors: a result whose runs cannot all be read in time keeps both fields empty.
func (f *Farm) nameDifferences(ctx context.Context, c *Confirmed) {
	var open []*Unconfirmed
	for i := range c.NotReproducible {
		if x := &c.NotReproducible[i]; x.Build != "" && len(x.Outputs) > 0 && len(open) < maxDifferencesNamed {
			open = append(open, x)
		}
	}
	if len(open) == 0 {
		return
	}
	store, err := f.blobs()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, EvidencePatience)
	defer cancel()
	_ = cas.Parallel(ctx, verdictsAtOnce, open, func(ctx context.Context, x *Unconfirmed) error {
		id, _ := hex.DecodeString(x.Build) // unconfirmed has encoded it
		b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id})
		if err != nil {
			return nil
		}
		actions, err := actionsOf(ctx, store, b)
		if row := max(0, x.Action); err == nil && row < len(actions) && !actions[row].Test {
			x.setDifferences(actions[row], resultdiff.Files(ctx, store, b))
		}
		return nil
	})
}

// setDifferences sorts the declared outputs of an action by whether the runs of its build differ in them.
func (x *Unconfirmed) setDifferences(a numberedAction, differences []compareresults.Difference) {
	prefix := ""
	if a.number != wholeBuild {
		prefix = action.RowOutputs(a.number) + "/"
	}
	differs := map[string]bool{} // the paths that differ, and the directories above them
	for _, d := range differences {
		if d.Path == "" || a.number != wholeBuild && d.Path == action.EndsFile {
			return // a run has ended in another way, so its files say nothing
		}
		name, own := strings.CutPrefix(d.Path, prefix)
		for ; own && name != ""; name = name[:max(0, strings.LastIndexByte(name, '/'))] {
			differs[name] = true
		}
	}
	var differing, matching []string
	for _, output := range a.Outputs {
		if differs[output] {
			differing = append(differing, output)
		} else {
			matching = append(matching, output)
		}
	}
	if len(differing) > 0 {
		x.Differing = differing
		x.Matching = matching
	}
}
