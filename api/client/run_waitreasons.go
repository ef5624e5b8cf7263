package client

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/plural"
	"gavel/internal/display/words"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// maxNamedWorkers is the maximum number of worker names in one message.
const maxNamedWorkers = 5

// whyWaits returns the reasons why a build makes no progress. A store outage comes first, because it delays every
// build. Otherwise the coordinator gives the reasons. Coordinators of earlier releases give none, so for a queued
// build whyWaits then derives the reasons from the farm's lists of workers, accounts and builds.
func (f *Farm) whyWaits(ctx context.Context, b *gavelv1.Build, info *gavelv1.InfoResponse) []string {
	if info.StoreOutage && b.State != build.Settled.String() {
		return []string{f.storeTrouble(ctx) + "; all deadlines are paused until the store works again"}
	}
	if b.Waiting != nil {
		return b.Waiting.Reasons
	}
	if b.State != build.Queued.String() || b.Epoch > 0 {
		return nil
	}
	workers, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
	if err != nil {
		return nil
	}
	accounts, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return nil
	}
	queue, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: maxListedBuilds})
	if err != nil {
		return nil
	}
	return WhyQueued(b, info, workers.Workers, accounts.Accounts, queue.Builds)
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

// WhyQueued explains why a queued build has no builder yet, from the given lists of workers, accounts and builds. It is meant for
// farms of earlier releases. Newer farms hide which workers are busy, and report the reasons themselves (see Report.Waiting).
func WhyQueued(b *gavelv1.Build, info *gavelv1.InfoResponse, workers []*gavelv1.Worker, accounts []*gavelv1.Account, queue []*gavelv1.Build) []string {
	if info.Handover == raftfsm.HandoverDraining.String() {
		return []string{"the coordinators are changing their group key, so no build starts until the running builds have ended"}
	}
	serving := workersOfPool(b.Pool, info.Pools, workers)
	if len(serving) == 0 {
		return []string{"pool " + b.Pool + " has no worker"}
	}
	byReason, free := map[string][]string{}, 0
	for _, w := range serving {
		if why := whyUnavailable(b, w, accounts); why != "" {
			byReason[why] = append(byReason[why], w.Name)
		} else {
			free++
		}
	}
	if free > 0 && b.Lane == build.LaneBatch.String() {
		return []string{fmt.Sprintf("the build waits until a worker's ask is at or below the reserve price of pool %s. To see that price, run gavel pool show %s", b.Pool, b.Pool)}
	}
	if free > 0 {
		before := 0
		for _, q := range queue {
			if q.State == b.State && q.Pool == b.Pool && q.Epoch == 0 && !bytes.Equal(q.Id, b.Id) && q.SubmittedMillis <= b.SubmittedMillis {
				before++
			}
		}
		if before == 0 {
			return nil // the build is about to begin
		}
		return []string{fmt.Sprintf("%s of pool %s can take it, but %s ahead of it in the queue", words.Count(free, "free worker"), b.Pool, plural.Of(before, "build is", "builds are"))}
	}
	out := []string{"no worker of pool " + b.Pool + " can take it now"}
	for _, why := range hindrances {
		if names := byReason[why]; len(names) > 0 {
			out = append(out, why+": "+someOf(names))
		}
	}
	return out
}

// These are the reasons why a worker does not take a build, ordered from temporary to lasting.
const (
	isBusy      = "busy with other builds"
	isLeased    = "leased to somebody else"
	hasNoStake  = "too little free stake"
	isDraining  = "draining, so not taking new work"
	isSick      = "sick (gavel worker list)"
	isAbsent    = "absent, not answering the farm"
	isSuspended = "suspended for wrong results (gavel worker list)"
	isYours     = "owned by the requester's own operator"
	hasNoImage  = "without the image that the build runs in"
	isRareKind  = "on a kind of machine that too few workers have, so not allowed to take staked work (gavel worker list)"
)

var hindrances = []string{isBusy, isLeased, hasNoStake, isDraining, isSick, isAbsent, isSuspended, isYours, hasNoImage, isRareKind}

// whyUnavailable returns the reason why a worker cannot take a build now, or "" if there is none.
func whyUnavailable(b *gavelv1.Build, w *gavelv1.Worker, accounts []*gavelv1.Account) string {
	offers := build.Worker{Platforms: w.Platforms}
	operator, stake := "", int64(0)
	for _, a := range accounts {
		if bytes.Equal(a.Id, b.Requester) {
			operator = a.Operator
		}
		if bytes.Equal(a.Id, w.Id) {
			stake = a.Stake
		}
	}
	switch {
	case w.Absent:
		return isAbsent
	case failedPart(w) != "":
		return isSick
	case w.Draining:
		return isDraining
	case w.Suspended && b.House:
		return isSuspended
	case !offers.Offers(b.Platform):
		return hasNoImage
	case b.MaximumPrice > 0 && slices.ContainsFunc(w.KindTooSmall, func(s *gavelv1.SmallKind) bool { return s.Pool == b.Pool }):
		return isRareKind
	case operator != "" && operator == w.Operator:
		return isYours
	case len(w.LeasedTo) > 0 && !bytes.Equal(w.LeasedTo, b.Requester):
		return isLeased
	case w.Engaged >= max(1, w.Slots):
		return isBusy
	case !b.House && escrow.Credits(stake) <= 0, !b.House && stake < b.Stake:
		return hasNoStake
	}
	return ""
}

// workersOfPool returns a pool's workers. If the pool shares another pool's workers, those are included.
func workersOfPool(pool string, pools []*gavelv1.Pool, workers []*gavelv1.Worker) (out []*gavelv1.Worker) {
	from := []string{pool}
	for _, p := range pools {
		if p.Name == pool && p.Shares != "" {
			from = append(from, p.Shares)
		}
	}
	for _, w := range workers {
		if slices.Contains(from, w.Pool) && workerState(w) != WorkerRemoved {
			out = append(out, w)
		}
	}
	return out
}

func someOf(names []string) string {
	slices.SortFunc(names, byNumber)
	if more := len(names) - maxNamedWorkers; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamedWorkers], ", "), more)
	}
	return strings.Join(names, ", ")
}
