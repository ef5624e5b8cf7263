package webui

import (
	"cmp"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// stageNames lists the stages of a build's life, in order.
var stageNames = []string{"Queue", "Auction", "Run", "Draw", "Rebuild", "Verdict"}

// stageOf returns the index in stageNames of the stage to which a build state belongs.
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

// shownBuild is a build together with the summary that pages show for it.
type shownBuild struct {
	*gavelv1.Build
	Overview *display.Overview
	Waiting  []string // why it is queued
}

// Title returns the build's name. A user who may not see that name gets "A build of" and the requester's name.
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

// showBuild returns a build with its summary, for a list. If the store fails, the summary only lacks the build's name.
func (w *Window) showBuild(v *visit, b *gavelv1.Build) shownBuild {
	facts := &display.Facts{Build: b}
	for _, each := range w.visits(v) {
		if w.mayRead(each, b) {
			facts, _ = display.ReadOverview(each.Context(), blobs{w.Farm.Blobs.View(build.ID(b.Requester))}, b)
		}
	}
	return shownBuild{Build: b, Overview: facts.Whole()}
}

// namingNotes returns the invocation notes that give names to the builds, from the invocations that the user's login may see.
// It ignores errors of the store, so the names may be missing.
func (w *Window) namingNotes(v *visit, builds ...*gavelv1.Build) (all []*gavelv1.InvocationNote) {
	if v.Reader.Name == "" {
		return nil
	}
	for _, each := range w.visits(v) {
		notes, _ := w.Farm.NamesOf(each.Context(), builds)
		all = append(all, notes...)
	}
	return all
}

// nameBuilds gives the builds in a list the names of their Bazel targets and jobs. It returns the invocation notes from which
// the names come.
func (w *Window) nameBuilds(v *visit, list ...shownBuild) []*gavelv1.InvocationNote {
	var builds []*gavelv1.Build
	for _, b := range list {
		builds = append(builds, b.Build)
	}
	notes := w.namingNotes(v, builds...)
	for _, b := range list {
		b.Overview.Call(notes, b.Id, -1)
	}
	return notes
}

// Stopped reports whether the pool ended the command before its timeout.
func (b shownBuild) Stopped() bool { return b.Status == buildsize.Stopped }

// WhyStopped names the limit at which the pool ended the command.
func (b shownBuild) WhyStopped() string { return display.WhyStopped(b.Build) }

// Bill returns the itemised cost of a settled build that is paid by time, and nil for any other build.
func (b shownBuild) Bill() *display.Bill { return display.NewBill(b.Build) }

// Doing describes the current activity of a build that has no verdict yet.
func (b shownBuild) Doing() string {
	what, _ := display.Doing(b.Build)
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
