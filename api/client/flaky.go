package client

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	"gavel/verify/diff"
)

// Flaky is an action that did not give the same result on every machine.
type Flaky struct {
	// Action is its digest in hex. Command and Outputs are empty if the farm no longer has it.
	// Outputs are those that differ, or all if the results can no longer be compared.
	Action  string   `json:"action"`
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	// Build is the newest build in which its results differed, and Builds how many there were
	// of those that the farm lists.
	Build   string `json:"build"`
	Builds  int    `json:"builds"`
	Verdict string `json:"verdict"`
	// Causes are why its results differ, as far as they could be compared.
	Causes []diff.Cause `json:"causes"`
}

// flakyPatience is how long to wait for a result that was not uploaded. Those of old builds may
// never be.
const flakyPatience = 2 * time.Second

// Flaky lists this account's actions of the newest builds whose results differed, the newest first.
func (f *Farm) Flaky(ctx context.Context, o diff.Options) ([]*Flaky, error) {
	own, err := f.ownBuilds(ctx)
	if err != nil {
		return nil, err
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	found := []*Flaky{}
	for _, b := range own {
		if _, others := sides(b); len(others) == 0 {
			continue
		}
		name := hex.EncodeToString(b.ActionDigest)
		if i := slices.IndexFunc(found, func(x *Flaky) bool { return x.Action == name }); i >= 0 {
			found[i].Builds++
			continue
		}
		x := &Flaky{Action: name, Build: hex.EncodeToString(b.Id), Builds: 1, Verdict: b.Verdict, Causes: []diff.Cause{}}
		found = append(found, x)
		if x.Command, x.Outputs, err = asked(ctx, storedReader{store}, b); err != nil {
			return nil, err
		}
		bounded, cancel := context.WithTimeout(ctx, flakyPatience)
		answer, err := compareBuild(bounded, store, b, o)
		cancel()
		if err != nil {
			continue // what is left of its results cannot be compared
		}
		var differ []string
		for _, r := range answer.Comparisons {
			for _, d := range r.Differences {
				if !slices.Contains(differ, d.Name) {
					differ = append(differ, d.Name)
				}
			}
			for _, c := range r.Causes {
				if !slices.Contains(x.Causes, c) {
					x.Causes = append(x.Causes, c)
				}
			}
		}
		if len(differ) > 0 {
			x.Outputs = differ
		}
	}
	return found, nil
}
