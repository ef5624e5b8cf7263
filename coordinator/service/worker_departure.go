package service

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// forecastDeparture reports which pools would fall below their minimum if a worker left or withdrew stake. It locks the state
// for one pool at a time.
func (s *Server) forecastDeparture(ctx context.Context, caller build.ID, in *gavelv1.Departure) (*gavelv1.DepartureForecast, error) {
	if err := s.RequireAdmission(ctx, caller); err != nil {
		return nil, err
	}
	if len(in.Worker) != len(build.ID{}) || in.Unstaked < 0 || in.Unstaked > int64(escrow.MaxCredits) {
		return nil, status.Error(codes.InvalidArgument, "a departure needs a worker's id of 32 bytes, and a valid amount")
	}
	d := build.Departure{Worker: build.ID(in.Worker), Unstaked: escrow.Credits(in.Unstaked)}
	if d.Unstaked > 0 && d.Worker != caller { // the answers would tell the worker's stake
		return nil, status.Error(codes.PermissionDenied, "only a worker may ask about a withdrawal of its stake")
	}
	var names []string
	s.FSM.Read(func(st *raftfsm.State) {
		for _, p := range poolsInOrder(st) {
			names = append(names, p.Name)
		}
	})
	out := &gavelv1.DepartureForecast{}
	for _, name := range names {
		s.FSM.Read(func(st *raftfsm.State) {
			pool, exists := st.Pool(name)
			if !exists {
				return
			}
			if loss := poolhealth.Loss(st, pool, d); loss != "" {
				out.Warnings = append(out.Warnings, loss)
			}
		})
	}
	return out, nil
}
