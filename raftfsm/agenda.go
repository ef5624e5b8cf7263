package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// agenda indexes the builds under way by whom they may ask for something. It is derived from the builds. So
// it costs a worker or a coordinator the same to find its work, however many builds run elsewhere.
type agenda struct {
	coordinators []*build.Build        // in order of submission
	byParty      map[ID][]*build.Build // likewise
	parties      map[ID][]ID           // by build: the lists that have it
}

func newAgenda() agenda { return agenda{byParty: map[ID][]*build.Build{}, parties: map[ID][]ID{}} }

// set puts a build into the lists where it now belongs. One that is not awake asks nobody.
func (a *agenda) set(b *build.Build, awake bool) {
	a.coordinators = listed(a.coordinators, b, awake && asksCoordinators(b))
	was := a.parties[b.ID]
	var now []ID
	if awake {
		now = partiesOf(b)
	}
	if slices.Equal(was, now) {
		return
	}
	for _, id := range was {
		if a.byParty[id] = listed(a.byParty[id], b, false); len(a.byParty[id]) == 0 {
			delete(a.byParty, id)
		}
	}
	for _, id := range now {
		a.byParty[id] = listed(a.byParty[id], b, true)
	}
	if a.parties[b.ID] = now; !awake {
		delete(a.parties, b.ID)
	}
}

// asksCoordinators says that a build may wait for a draw, an auctioneer or an opening.
func asksCoordinators(b *build.Build) bool {
	switch b.State {
	case build.Queued, build.Bidding, build.Revealing, build.Committed, build.Challenged:
		return true
	}
	return len(b.OpenNow()) > 0
}

// coordinated returns the builds that may ask something of the coordinators, oldest first. The next change of a
// build changes the list.
func (bs *builds) coordinated() []*build.Build { return bs.agenda.coordinators }

// agendaOf is coordinated for a worker, without the builds that rest in the backlog.
func (bs *builds) agendaOf(worker ID) []*build.Build { return bs.agenda.byParty[worker] }
