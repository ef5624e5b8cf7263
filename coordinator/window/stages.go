package window

import (
	"cmp"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/overview"
	"gavel/internal/protocol/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// stageNames are the stages that a build passes.
var stageNames = []string{"Queue", "Auction", "Run", "Draw", "Rebuild", "Verdict"}

// stageOf returns the index in stageNames of a build state's name.
func stageOf(state string) int {
	for i, states := range [][]build.State{
		{build.Queued}, {build.Bidding, build.Revealing}, {build.Awarded, build.Running},
		{build.Committed, build.Drawn, build.Challenged}, {build.Validating, build.Unsealing, build.Recheck, build.Panel},
	} {
		for _, s := range states {
			if s.String() == state {
				return i
			}
		}
	}
	return len(stageNames) - 1
}

// shownBuild is a build with what pages say about it.
type shownBuild struct {
	*gavelv1.Build
	Overview *overview.Overview
	Waiting  []string // why it is queued
}

// Title is the build's name. A reader who may not know that gets its requester's.
func (b shownBuild) Title() string {
	return cmp.Or(clip(b.Overview.Title()), "A build of "+b.RequesterName)
}

// Origin is the build's project and commit. It is empty if the build has none, or if the reader may not know them.
func (b shownBuild) Origin() string { return clip(b.Overview.Origin()) }

// Cost is all that the requester paid, in credits. It is empty in a private pool.
func (b shownBuild) Cost() string {
	if b.Overview.Cost == nil {
		return ""
	}
	return escrow.Credits(*b.Overview.Cost).String()
}

// shown returns a build for a list. A store that fails costs the list only its names.
func (w *Window) shown(v *visit, b *gavelv1.Build) shownBuild {
	facts := &overview.Facts{Build: b}
	for _, each := range w.visits(v) {
		if w.reads(each, b) {
			facts, _ = overview.Read(each.Context(), blobs{w.Farm.Blobs.View(build.ID(b.Requester))}, b)
		}
	}
	return shownBuild{Build: b, Overview: facts.Whole()}
}

// names returns what the invocations that a login may see call some builds. A store that fails costs only the names.
func (w *Window) names(v *visit, builds ...*gavelv1.Build) (all []*gavelv1.InvocationNote) {
	if v.Reader.Name == "" {
		return nil
	}
	for _, each := range w.visits(v) {
		notes, _ := w.Farm.NamesOf(each.Context(), builds)
		all = append(all, notes...)
	}
	return all
}

// name gives the builds of a list the names of their targets and jobs, and returns the notes that have them.
func (w *Window) name(v *visit, list ...shownBuild) []*gavelv1.InvocationNote {
	var builds []*gavelv1.Build
	for _, b := range list {
		builds = append(builds, b.Build)
	}
	notes := w.names(v, builds...)
	for _, b := range list {
		b.Overview.Call(notes, b.Id, -1)
	}
	return notes
}

// Stopped reports whether a rate pool ended the command before its timeout.
func (b shownBuild) Stopped() bool { return b.Status == sizing.Stopped }

// Bill is nil unless it is a settled build of a rate pool.
func (b shownBuild) Bill() *client.Bill { return client.NewBill(b.Build) }

// Doing says what happens to a build without a verdict.
func (b shownBuild) Doing() string {
	what, _ := client.Doing(b.Build)
	return what
}

// Differs reports whether the workers had more than one result.
func (b shownBuild) Differs() bool {
	results := map[string]bool{}
	for _, a := range b.Attempts {
		if len(a.Result) > 0 {
			results[string(a.Result)] = true
		}
	}
	return len(results) > 1
}
