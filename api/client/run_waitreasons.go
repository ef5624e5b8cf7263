package client

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// whyWaits returns the reasons why a build makes no progress. A store outage comes first, because it delays every
// build. Otherwise the coordinator gives the reasons.
func (f *Farm) whyWaits(ctx context.Context, b *gavelv1.Build, info *gavelv1.InfoResponse) []string {
	if info.StoreOutage && b.State != build.Settled.String() {
		return []string{f.storeTrouble(ctx) + "; all deadlines are paused until the store works again"}
	}
	return b.Waiting.GetReasons()
}

// storeTrouble returns a message that describes the failure of the farm's store.
func (f *Farm) storeTrouble(ctx context.Context) string {
	cluster, _ := f.Farm().Cluster(ctx, &gavelv1.ClusterRequest{}) // if this fails, the general sentence below is used
	for _, n := range cluster.GetNodes() {
		if n.StoreTrouble != "" {
			return n.StoreTrouble
		}
	}
	return "the farm's store is full or unavailable"
}
