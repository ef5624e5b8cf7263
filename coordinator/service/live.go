package service

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// UnderWay counts the builds that have not settled, by the state that the caller may see. It returns
// the oldest of them, at most each of one state.
func (s *Server) UnderWay(ctx context.Context, each int) (oldest []*gavelv1.Build, counts map[string]int, err error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, nil, err
	}
	counts = make(map[string]int)
	s.FSM.Read(func(st *raftfsm.State) {
		for _, b := range st.Live() {
			state := shownState(b, insightOf(st, caller, b))
			if counts[state]++; counts[state] <= each {
				oldest = append(oldest, s.view(caller, b, st))
			}
		}
	})
	return oldest, counts, nil
}

// Show is GetBuild for a record that was read already, such as one of the log.
func (s *Server) Show(ctx context.Context, b *build.Build) (*gavelv1.Build, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	return s.ViewFor(caller, b), nil
}
