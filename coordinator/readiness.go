package coordinator

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/members"
	"gavel/internal/node/daemon"
	"gavel/internal/node/monitoring"
)

// watchReadiness reports the node as healthy once key generation is done and the node has caught up, is
// in contact with a leader and has no fault.
func (n *node) watchReadiness(ctx context.Context) {
	ready := false
	look := time.NewTicker(readinessEvery)
	defer look.Stop()
	for {
		changed := n.fsm.Changed()
		condition, sentence := n.readiness(n.service.Info(ctx, &gavelv1.InfoRequest{}))
		shared := false
		if trouble := n.stores.Trouble(); trouble != nil {
			shared = condition == daemon.Ready && n.stores.mirror.NoOtherWorks()
			condition = daemon.Waiting
			sentence = trouble.Error()
		}
		n.sharesFault.Store(shared)
		n.progress.Set(condition, sentence)
		if now := condition == daemon.Ready; now != ready {
			ready = now
			serving := grpc_health_v1.HealthCheckResponse_NOT_SERVING
			if ready {
				serving = grpc_health_v1.HealthCheckResponse_SERVING
			}
			n.health.SetServingStatus("", serving)
			n.log.Info("readiness changed", "ready", ready, "why", sentence)
		}
		if ready {
			changed = nil // stop waking at each state change; the ticker notices a lost leader or a removal soon enough
		}
		select {
		case <-changed:
		case <-look.C: // poll too, because a change of leader does not change the farm state
		case <-ctx.Done():
			return
		}
	}
}

// ready answers /readyz. The error is a monitoring.SharedFault if only the store keeps the node from being ready, and no
// other coordinator has a working store.
func (n *node) ready() error {
	err := n.progress.Ready()
	if err != nil && n.sharesFault.Load() {
		return monitoring.SharedFault{Err: err}
	}
	return err
}

// readiness returns the node's readiness apart from its store, and a sentence that explains it. info is the node's own
// answer to Info.
func (n *node) readiness(info *gavelv1.InfoResponse, err error) (daemon.Condition, string) {
	if err != nil {
		return daemon.Waiting, status.Convert(err).Message()
	}
	fault := n.vitals.Load().Fault()
	_, ofStore := errors.AsType[*cas.StoreError](fault) // watchReadiness judges the store
	if fault != nil && !ofStore && n.catchUp.reached.Load() {
		return daemon.Waiting, fault.Error()
	}
	raft := n.catchUp.raft.Load()
	self, _ := n.links.Now()
	switch {
	case !n.members.chain.Names(self.ID):
		return daemon.Waiting, "it does not count yet: " + n.members.describeChange()
	case self.Standing != members.Counting:
		return daemon.Waiting, "it was removed, and stops when no build needs it"
	case info.Ready && n.catchUp.reached.Load():
		return daemon.Ready, "it takes part, and " + info.Leader + " leads"
	case raft != nil && len(raft.Missing()) > 0:
		return daemon.Waiting, "the farm begins when every coordinator has been started once; not started yet: " + strings.Join(raft.Missing(), ", ")
	case info.Leader == "":
		return daemon.Waiting, "no coordinator leads: more than half of them must run and reach each other"
	case !n.catchUp.reached.Load():
		return daemon.Waiting, "it catches up with the other coordinators"
	}
	return daemon.Waiting, "the coordinators make their group key; all of them must run"
}
