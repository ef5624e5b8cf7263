package service

import (
	"context"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

const (
	// demandLasts is how long a front end's report counts. It reports every second while actions wait.
	demandLasts = 3 * time.Second
	// maxReporting bounds the accounts whose reports count, and maxSources the front ends of each.
	maxReporting = 1024
	maxSources   = 64
	// maxReportedSlots bounds what one report adds to a pool.
	maxReportedSlots = 1 << 16
)

// demand holds what waits at the front ends that talk to this coordinator.
type demand struct {
	mu      sync.Mutex
	reports map[build.ID]map[uint64]report // by account and source
}

type report struct {
	slots map[string]uint32
	at    time.Time
}

type demandServer struct {
	gavelv1.UnimplementedDemandServer
	server *Server
}

// Report takes the report of a front end away from the coordinators.
func (d demandServer) Report(ctx context.Context, in *gavelv1.DemandReport) (*gavelv1.DemandResponse, error) {
	caller, err := d.server.Caller(ctx)
	if err != nil {
		return nil, err
	}
	return &gavelv1.DemandResponse{}, d.server.TakeDemand(caller, in)
}

// TakeDemand takes the report of an account's front end. Actions wait there only behind builds of the account. So the
// report of an account without any is ignored, and nobody has machines started for nothing.
func (s *Server) TakeDemand(account build.ID, in *gavelv1.DemandReport) error {
	if len(in.Slots) > raftfsm.MaxPools {
		return status.Errorf(codes.InvalidArgument, "a report about %d pools, at most %d", len(in.Slots), raftfsm.MaxPools)
	}
	r := report{map[string]uint32{}, s.now()}
	s.FSM.Read(func(st *raftfsm.State) {
		for pool, n := range in.Slots {
			if st.Awaits(account, pool) {
				r.slots[pool] = min(n, maxReportedSlots)
			}
		}
	})
	d := &s.demand
	d.mu.Lock()
	defer d.mu.Unlock()
	d.forget(r.at)
	own := d.reports[account]
	if len(r.slots) == 0 {
		delete(own, in.Source)
		return nil
	}
	if _, known := own[in.Source]; !known && len(own) >= maxSources || own == nil && len(d.reports) >= maxReporting {
		return later(codes.ResourceExhausted, "this coordinator counts the queues of %d accounts, and %d of each", maxReporting, maxSources)
	}
	if own == nil {
		own = map[uint64]report{}
		d.reports[account] = own
	}
	own[in.Source] = r
	return nil
}

// forget drops old reports. d.mu is held.
func (d *demand) forget(now time.Time) {
	maps.DeleteFunc(d.reports, func(_ build.ID, own map[uint64]report) bool {
		maps.DeleteFunc(own, func(_ uint64, r report) bool { return now.Sub(r.at) >= demandLasts })
		return len(own) == 0
	})
}

// sum adds the reports up, by pool.
func (d *demand) sum(now time.Time) map[string]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.forget(now)
	sum := map[string]uint64{}
	for _, own := range d.reports {
		for _, r := range own {
			for pool, n := range r.slots {
				sum[pool] += uint64(n)
			}
		}
	}
	return sum
}

// SlotsWanted returns for each pool how many slots it could use now: for its builds, and for the actions that wait at
// the front ends of all coordinators that answer.
func (s *Server) SlotsWanted(ctx context.Context) (wanted map[string]uint64) {
	queued := s.demand.sum(s.now())
	for _, answer := range s.askPeers(ctx, &gavelv1.StatusRequest{Queued: true}) {
		for pool, n := range answer.GetQueued() {
			queued[pool] += min(n, maxReporting*maxSources*maxReportedSlots)
		}
	}
	s.FSM.Read(func(st *raftfsm.State) { wanted = st.SlotsWanted(queued) })
	return wanted
}
