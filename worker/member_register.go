package worker

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/profiles"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A worker states its sandbox profiles in its registration, which each process sends before its first commitment.
// So the farm never judges a result by what an earlier program has stated.

// mustState reports whether the farm's rules ask for a statement that this process has not made.
func (w *worker) mustState() bool {
	asked := w.rules().Has(build.RuleOneProfile)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stated = w.stated && asked // a recovery may take the farm back to older rules
	return asked && (!w.stated || w.statedRoom != w.room())
}

// logLeftOut warns once of each reason why the farm leaves this worker out. It waits until the farm has this
// process's statement, because the reasons before that are an earlier program's.
func (w *worker) logLeftOut(a *gavelv1.Assignments) {
	if !slices.Equal(a.Sandbox.GetProfiles(), profiles.Show(w.sandbox).GetProfiles()) {
		return
	}
	for _, why := range a.LeftOut {
		if !slices.Contains(w.leftOut, why) {
			w.log.Warn("this worker " + why)
		}
	}
	w.leftOut = a.LeftOut
}

// resultKey names the results of an action under a profile, so that a worker sells none under another profile.
func resultKey(action build.ID, p build.Profile) build.ID {
	if p.Number == 0 {
		return action
	}
	return wire.NewHasher("kept-result").Fixed(action).Text(p.String()).Sum()
}
