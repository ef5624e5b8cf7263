package client

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/internal/display"
	"gavel/internal/protocol/resultdiff"
	"gavel/verify/compareresults"
	"gavel/verify/diff"
)

// Flaky is an action that did not give the same result on every machine.
type Flaky struct {
	// Action is the action's digest in hex. Command and Outputs are empty if the farm no longer has the action. Outputs
	// lists the outputs that differ, or all outputs if the results can no longer be compared.
	Action  string   `json:"action"`
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	// Build is the newest build in which the results differed. Builds counts all such builds in the farm's build
	// list.
	Build   string `json:"build"`
	Builds  int    `json:"builds"`
	Verdict string `json:"verdict"`
	// Causes explains why the results differ. It covers only results that could be compared.
	Causes []diff.Cause `json:"causes"`
	// Test is true if the action is a test, so only its exit status differed. Target is the test's Bazel label. All runs
	// and shards of a target share one Flaky, and its other fields describe the newest run.
	Test   bool   `json:"test,omitempty"`
	Target string `json:"target,omitempty"`
	// Convicted is true if, in every build that Builds counts, the farm caught a worker forging the result.
	Convicted bool `json:"convicted,omitempty"`
}

// flakyTimeout is how long Farm.Flaky waits for a worker to upload a differing result. The results of old builds may never arrive.
const flakyTimeout = 2 * time.Second

// Flaky lists this account's actions whose results differed in recent builds, newest first.
func (f *Farm) Flaky(ctx context.Context, o diff.Options) ([]*Flaky, error) {
	own, err := f.ownBuilds(ctx, ListedBuilds)
	if err != nil {
		return nil, err
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	list := flakyList{}
	for _, b := range own {
		if !resultdiff.Differ(b) {
			continue
		}
		actions, err := differingActions(ctx, store, b)
		if err != nil {
			return nil, err
		}
		compared := sync.OnceValue(func() []*diff.Report {
			bounded, cancel := context.WithTimeout(ctx, flakyTimeout)
			defer cancel()
			answer, err := resultdiff.Compare(bounded, store, b, o, resultdiff.UploadTimeout)
			if err != nil {
				return nil // the store no longer has enough files for a comparison
			}
			return answer.Comparisons
		})
		for _, x := range list.add(b, actions) {
			x.recordDifferences(compared(), x.row)
		}
	}
	return list, nil
}

type flakyList []*Flaky

type flakyRow struct {
	*Flaky
	row int
}

// add records a build's actions whose results differ, and returns the entries that it added to the list.
func (l *flakyList) add(b *gavelv1.Build, actions []numberedAction) (added []flakyRow) {
	counted := map[*Flaky]bool{}
	for _, a := range actions {
		how, _ := display.Rejected(b, a.number)
		x := &Flaky{
			Action: a.Digest.Hash, Command: a.Argv, Outputs: a.Outputs, Build: hex.EncodeToString(b.Id), Verdict: b.Verdict, Causes: []diff.Cause{},
			Test: a.Test, Convicted: true,
		}
		if a.Test {
			x.Target = display.TestTarget(a.Action)
		}
		if i := slices.IndexFunc(*l, func(o *Flaky) bool { return o.Action == x.Action || x.Target != "" && o.Target == x.Target }); i >= 0 {
			x = (*l)[i]
		} else {
			*l, added = append(*l, x), append(added, flakyRow{x, a.number})
		}
		x.Convicted = x.Convicted && how == display.ForgerCaught
		if !counted[x] {
			x.Builds, counted[x] = x.Builds+1, true
		}
	}
	return added
}

// differingActions returns the actions (rows) of a shift whose results differ between workers. If b is not a shift, or those
// rows are unknown, it returns the build's own action.
func differingActions(ctx context.Context, store blobSource, b *gavelv1.Build) ([]numberedAction, error) {
	if len(b.DifferingRows) > 0 {
		rows, err := actionsOf(ctx, store, b)
		if err != nil && !errors.Is(err, cas.ErrNotFound) {
			return nil, err
		}
		rows = slices.DeleteFunc(rows, func(a numberedAction) bool {
			return a.number == wholeBuild || !slices.Contains(b.DifferingRows, uint32(a.number))
		})
		if len(rows) > 0 {
			return rows, nil
		}
	}
	digest := cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes))
	a, err := storedaction.Action(ctx, storedReader{store}, digest)
	if errors.Is(err, cas.ErrNotFound) {
		a, err = &action.Action{Digest: digest, Argv: []string{}, Outputs: []string{}}, nil
	}
	return []numberedAction{{a, wholeBuild}}, err
}

// recordDifferences records in x which outputs of the action differ between workers, and why. row is the action's number in its
// shift, or wholeBuild.
func (x *Flaky) recordDifferences(reports []*diff.Report, row int) {
	prefix := ""
	if row != wholeBuild {
		prefix = action.RowOutputs(row) + "/"
	}
	var differ []string
	for _, r := range reports {
		for _, d := range r.Differences {
			if name, own := strings.CutPrefix(d.Name, prefix); own && !slices.Contains(differ, name) {
				differ = append(differ, name)
			}
		}
		for _, c := range r.CausesBelow(prefix) {
			if !slices.Contains(x.Causes, c) {
				x.Causes = append(x.Causes, c)
			}
		}
	}
	ends := func(d *diff.Difference) bool { return d.Name == action.EndsFile }
	switch {
	case len(differ) > 0:
		x.Outputs = differ
	case row != wholeBuild && slices.ContainsFunc(reports, func(r *diff.Report) bool { return slices.ContainsFunc(r.Differences, ends) }):
		x.Outputs, x.Causes = []string{string(compareresults.ExitCode)}, []diff.Cause{diff.Unknown} // only the exit status differs; report it as for an action outside a shift
	}
}
