package service

import (
	"context"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

const (
	// demandLasts is how long a report of queued actions stays valid. The reports come from the proxies and coordinators
	// that serve Bazel. Each sends one every second while it has actions that wait.
	demandLasts = 3 * time.Second
	// These constants limit the reports of queued actions that a coordinator keeps. maxReporting is the maximum number of
	// accounts that may report. maxSources is the maximum number of senders, such as proxies, for one account.
	maxReporting = 1024
	maxSources   = 64
	// maxReportedSlots limits the slots that one report adds to a pool.
	maxReportedSlots = 1 << 16
)

// demand holds the reports of queued actions from the front ends that use this coordinator.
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

// Report accepts a report of how many actions are queued at a front end outside the coordinators, such as gavel proxy.
func (d demandServer) Report(ctx context.Context, in *gavelv1.DemandReport) (*gavelv1.DemandResponse, error) {
	caller, err := d.server.Caller(ctx)
	if err != nil {
		return nil, err
	}
	return &gavelv1.DemandResponse{}, d.server.TakeDemand(caller, in)
}

// TakeDemand accepts the report of an account's front end. A front end queues actions only while the account has
// builds in progress. So a report from an account without builds is ignored, and cannot cause machines to be started
// needlessly.
func (s *Server) TakeDemand(account build.ID, in *gavelv1.DemandReport) error {
	if len(in.Slots) > raftfsm.MaxPools {
		return status.Errorf(codes.InvalidArgument, "the report covers %d pools, at most %d are allowed", len(in.Slots), raftfsm.MaxPools)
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
		return retryLaterError(codes.ResourceExhausted, "too many queue reports: this coordinator tracks at most %d accounts, with at most %d sources each", maxReporting, maxSources)
	}
	if own == nil {
		own = map[uint64]report{}
		d.reports[account] = own
	}
	own[in.Source] = r
	return nil
}

// forget drops old reports. The caller must hold d.mu.
func (d *demand) forget(now time.Time) {
	maps.DeleteFunc(d.reports, func(_ build.ID, own map[uint64]report) bool {
		maps.DeleteFunc(own, func(_ uint64, r report) bool { return now.Sub(r.at) >= demandLasts })
		return len(own) == 0
	})
}

// sum returns the total number of reported slots for each pool.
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

// SlotsWanted returns, for an autoscaler, how many worker slots each pool could use now. It counts the pool's builds,
// and the queued actions that were reported to any reachable coordinator.
//
// If that count is not 0, it adds the slots of the pool's sick workers, which take no work because of a fault. The
// autoscaler counts their machines as running, and would otherwise start too few.
func (s *Server) SlotsWanted(ctx context.Context) (wanted map[string]uint64) {
	queued := s.demand.sum(s.now())
	for _, answer := range s.askPeers(ctx, &gavelv1.StatusRequest{Queued: true}) {
		for pool, n := range answer.GetQueued() {
			queued[pool] += min(n, maxReporting*maxSources*maxReportedSlots)
		}
	}
	s.FSM.Read(func(st *raftfsm.State) {
		wanted = st.SlotsWanted(queued)
		for _, w := range st.Workers() {
			if wanted[w.Pool] > 0 && !w.Absent && poolhealth.Sick(st, w) != "" {
				wanted[w.Pool] += uint64(w.Slots)
			}
		}
	})
	return wanted
}
