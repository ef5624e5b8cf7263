package service

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// UnderWay counts the unsettled builds by state, using the states that the caller may see. It also
// returns the oldest builds in each state, at most `each` per state.
func (s *Server) UnderWay(ctx context.Context, each int) (oldest []*gavelv1.Build, counts map[string]int, err error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, nil, err
	}
	counts = make(map[string]int)
	s.FSM.Read(func(st *raftfsm.State) {
		for _, b := range st.Live() {
			state := shownState(b, accessLevelOf(st, caller, b))
			if counts[state]++; counts[state] <= each {
				oldest = append(oldest, s.view(caller, b, st))
			}
		}
	})
	return oldest, counts, nil
}

// Show is like GetBuild, for a record that the caller already has, such as one from the log.
func (s *Server) Show(ctx context.Context, b *build.Build) (*gavelv1.Build, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	return s.withReasons(ctx, caller, b, s.ViewFor(caller, b)), nil
}
