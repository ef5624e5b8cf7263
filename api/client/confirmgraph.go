package client

import (
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/raftfsm/build"
)

// inputPatience is how long Confirm waits for the verdict of an input that a later build has made too.
const inputPatience = 2 * time.Minute

// survey is walk.Survey for one farm.
type survey func(steps []lineage.Step, files []lineage.Sum) ([]walk.Finding, map[lineage.Sum]*walk.Flaw, error)

// follow adds what the steps below the given results and the cache hits show, however old these steps are. Call it
// after look. The error says why some inputs were not followed.
func (c *confirmation) follow(ask survey, given []*givenBuild, hits []lineage.Step) (unfollowed error) {
	steps := slices.Clone(hits)
	var warm []lineage.Sum
	judged := map[lineage.Step]bool{} // by look; true if the action's results vary, so that none of them is wrong
	for _, b := range given {
		for i, m := range b.results {
			a := b.actions[i]
			s := lineage.Step{Build: build.ID(b.Id), Row: a.number}
			switch judged[s] = c.varies(a.Digest); {
			case !succeeded(m), b.refuted(a.number):
				continue
			case b.State == build.Pricing.String():
				unfollowed = fmt.Errorf("build %x has no price yet, so it is not in the log", b.Id[:6])
				continue
			case a.InputRoot.Size > 0:
				steps = append(steps, s)
			}
			if b.assurance.Warm {
				warm = append(warm, filesOf(m)...)
			}
		}
	}
	found, made, err := ask(steps, warm)
	if err != nil {
		return err
	}
	c.judgeWarm(given, made)
	for _, f := range found {
		id, at := hex.EncodeToString(f.Build[:]), place{string(f.Build[:]), f.Row}
		switch varies, listed := judged[f.Flaw.Step]; {
		case c.named[at], varies:
		case f.Flaw.Refuted:
			c.unlist(id, f.Row)
			c.refuted = append(c.refuted, Fallen{Build: id, Action: f.Row, Command: f.Recipe.Argv, Outputs: f.Recipe.Outputs, Verdict: verdictAmong(given, f.Build), With: f.Flaw.Input})
		case !listed:
			c.unlist(id, f.Row)
			c.notRebuilt = append(c.notRebuilt, Unconfirmed{Build: id, Action: f.Row, Command: f.Recipe.Argv, Outputs: f.Recipe.Outputs, With: f.Flaw.Input})
		}
	}
	return unfollowed
}

// judgeWarm applies to warm results what cold runs before the period, or those of colleagues, have shown.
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

// unlist removes a result from c.notRebuilt.
func (c *confirmation) unlist(id string, row int) {
	c.notRebuilt = slices.DeleteFunc(c.notRebuilt, func(u Unconfirmed) bool { return u.Build == id && u.Action == row })
}

// verdictAmong returns the verdict of a build, or "" for a confirmed cache hit, of which the farm sends no view.
func verdictAmong(given []*givenBuild, id build.ID) string {
	if i := slices.IndexFunc(given, func(b *givenBuild) bool { return build.ID(b.Id) == id }); i >= 0 {
		return given[i].Verdict
	}
	return ""
}

// filesOf returns the files of a result that are not empty.
func filesOf(m *build.Manifest) (files []lineage.Sum) {
	for _, o := range m.Outputs {
		if o.Type == build.OutputFile && o.Size > 0 {
			files = append(files, o.Digest)
		}
	}
	return files
}
