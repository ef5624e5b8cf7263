package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// agenda is an index of the running builds, by the workers and coordinators that may have duties in them. It is derived
// from the builds. The index lets a worker or coordinator find its duties without scanning other builds.
type agenda struct {
	coordinators []*build.Build        // in order of submission
	byParty      map[ID][]*build.Build // each list in order of submission
	parties      map[ID][]ID           // for each build, the ids under which byParty lists the build
}

func newAgenda() agenda { return agenda{byParty: map[ID][]*build.Build{}, parties: map[ID][]ID{}} }

// set updates the agenda after b has changed: it lists b under exactly those parties that may have a duty
// in b. awake is false if nobody has a duty in b, and set then removes b from all lists.
func (a *agenda) set(b *build.Build, awake bool) {
	a.coordinators = setListed(a.coordinators, b, awake && asksCoordinators(b))
	was := a.parties[b.ID]
	var now []ID
	if awake {
		now = partiesOf(b)
	}
	if slices.Equal(was, now) {
		return
	}
	for _, id := range was {
		if a.byParty[id] = setListed(a.byParty[id], b, false); len(a.byParty[id]) == 0 {
			delete(a.byParty, id)
		}
	}
	for _, id := range now {
		a.byParty[id] = setListed(a.byParty[id], b, true)
	}
	a.parties[b.ID] = now
	if !awake {
		delete(a.parties, b.ID)
	}
}

// asksCoordinators reports whether a build may be waiting for the coordinators to sign a draw, run its auction or
// decrypt a sealed result.
func asksCoordinators(b *build.Build) bool {
	switch b.State {
	case build.Queued, build.Bidding, build.Revealing, build.Committed, build.Challenged:
		return true
	}
	return len(b.OpenNow()) > 0
}

// coordinated returns the builds in which the coordinators may have a duty, oldest first. The list is valid
// only until a build changes.
func (bs *builds) coordinated() []*build.Build { return bs.agenda.coordinators }

// agendaOf returns the builds in which a worker may have a duty. It omits
// builds that only wait in the backlog.
func (bs *builds) agendaOf(worker ID) []*build.Build { return bs.agenda.byParty[worker] }
