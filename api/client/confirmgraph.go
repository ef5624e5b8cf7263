package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"gavel/internal/assurance"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/internal/protocol/remote"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// inputPatience is how long Confirm waits for the verdict of an unfinished build that made one of the input files again.
const inputPatience = 2 * time.Minute

// survey calls walk.Survey with a fixed context, farm and checker. It finds the steps that are unconfirmed, or whose inputs came from such a step.
type survey func(steps []lineage.Step, files []lineage.Sum) ([]walk.Finding, map[lineage.Sum]*walk.Flaw, error)

// checker returns a function that checks the farm's evidence in the same way as gavel verify FILE.
func (f *Farm) checker() walk.Checker {
	cluster := build.ID(f.Cluster())
	o := check.Options{Cluster: &cluster, Trust: dossier.Trust{Recoveries: []build.ID{f.Rosters().RecoveryID(cluster)}}} // the user has accepted this recovery
	return func(p *lineage.Proof) (map[lineage.Step]assurance.Assurance, error) { return check.Steps(p, o) }
}

func (f *Farm) survey(ctx context.Context) survey {
	return func(steps []lineage.Step, files []lineage.Sum) ([]walk.Finding, map[lineage.Sum]*walk.Flaw, error) {
		return walk.Survey(ctx, &remote.Farm{Client: f.Client, Patience: inputPatience}, f.checker(), steps, files)
	}
}

// follow checks the evidence for the results in `given`, for the cache hits, and for all steps that made their
// inputs, however old. It adds its findings to c. Call c.look first. The error says why some steps were not checked.
func (c *confirmation) follow(ask survey, given []*givenBuild, hits []lineage.Step) (unfollowed error) {
	steps := slices.Clone(hits)
	var warm []lineage.Sum
	// The keys of judged are the steps that c.look has checked. A value is true if the step's action is not reproducible.
	judged := map[lineage.Step]bool{}
	for _, b := range given {
		for i, m := range b.results {
			a := b.actions[i]
			s := lineage.Step{Build: build.ID(b.Id), Row: a.number}
			judged[s] = c.varies(a.Digest)
			switch {
			case !succeeded(m), b.refuted(a.number):
				continue
			case b.State == build.Pricing.String():
				unfollowed = fmt.Errorf("build %x cannot be checked yet: the farm must first set its price and add it to the transparency log", b.Id[:6])
				continue
			}
			steps = append(steps, s)
			if b.assurance.Warm {
				warm = append(warm, filesOf(m)...)
			}
		}
	}
	found, made, err := ask(steps, warm)
	c.judgeWarm(given, made)
	views := map[build.ID]*givenBuild{}
	for _, b := range given {
		views[build.ID(b.Id)] = b
	}
	for _, f := range found {
		id, at := hex.EncodeToString(f.Build[:]), place{string(f.Build[:]), f.Row}
		settled, listed := judged[f.Flaw.Step]
		b, verdict := views[f.Build], "" // b is nil for a confirmed cache hit
		if b != nil {
			verdict = b.Verdict
		}
		// An empty Input means that the step itself has the flaw. c.look has already reported such a step only if its build b is unconfirmed too.
		if f.Flaw.Input == "" {
			settled, listed = b != nil && b.lacks(f.Row) != nil, false
		}
		switch {
		case f.Flaw.Input == "" && !f.Flaw.Refuted && f.Recipe.Test && b != nil && b.Once:
			c.unlist(id, wholeBuild) // c.look listed the whole build if it could not read the action, as for a teammate's build
			c.once[at] = true
		case c.named[at], settled:
		case f.Flaw.Refuted:
			c.unlist(id, f.Row)
			c.named[at] = true
			c.refuted = append(c.refuted, Fallen{Build: id, Action: f.Row, Command: f.Recipe.Argv, Outputs: f.Recipe.Outputs, Verdict: verdict, With: f.Flaw.Input})
		case !listed:
			c.unlist(id, f.Row)
			c.notRebuilt = append(c.notRebuilt, Unconfirmed{Build: id, Action: f.Row, Command: f.Recipe.Argv, Outputs: f.Recipe.Outputs, With: f.Flaw.Input})
		}
	}
	return cmp.Or(err, unfollowed)
}

// judgeWarm confirms or refutes each warm result by comparing it with cold runs, which may be a teammate's or older than the checked
// period. `made` maps a file's digest to the flaw in the step that made the file or in that step's inputs, or to nil if there is no flaw.
func (c *confirmation) judgeWarm(given []*givenBuild, made map[lineage.Sum]*walk.Flaw) {
	refuted := func(file lineage.Sum) bool { return made[file] != nil && made[file].Refuted && made[file].File == file }
	doubtful := func(file lineage.Sum) bool {
		flaw, is := made[file]
		return !is || flaw != nil
	}
	for _, b := range given {
		for i := 0; b.assurance.Warm && i < len(b.results); i++ {
			a, files := b.actions[i], filesOf(b.results[i])
			if slices.ContainsFunc(files, refuted) {
				c.recordRefuted(b, a, b.results[i], "")
			} else if len(files) == 0 || slices.ContainsFunc(files, doubtful) {
				continue
			}
			c.unlist(hex.EncodeToString(b.Id), a.number)
		}
	}
}

func (c *confirmation) unlist(id string, row int) {
	c.notRebuilt = slices.DeleteFunc(c.notRebuilt, func(u Unconfirmed) bool { return u.Build == id && u.Action == row })
}

func filesOf(m *build.Manifest) (files []lineage.Sum) {
	for _, o := range m.Outputs {
		if o.Type == build.OutputFile && o.Size > 0 {
			files = append(files, o.Digest)
		}
	}
	return files
}
