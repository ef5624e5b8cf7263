package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/retry"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// Wait waits until a build has a result, and returns its report. It calls seen, which may be
// nil, for each change of the build.
func (f *Farm) Wait(ctx context.Context, id [32]byte, seen func(*gavelv1.Build)) (*Report, error) {
	var last *gavelv1.Build
	following, lost := context.WithCancelCause(ctx)
	defer lost(nil)
	go f.watchMajority(following, lost)
	for b, err := range f.WatchBuild(following, id) {
		if err != nil && errors.Is(context.Cause(following), api.ErrNoCluster) {
			err = context.Cause(following)
		}
		if err != nil {
			return nil, cutOff(following, err)
		}
		if last = b; seen != nil {
			seen(b)
		}
		if b.State == build.Pricing.String() {
			break // the result is known; only its price is missing
		}
	}
	if last == nil {
		return nil, errors.New("the farm did not show the build")
	}
	if following.Err() != nil {
		return nil, context.Cause(following)
	}
	if last.State != build.Settled.String() && last.State != build.Pricing.String() {
		// The stream ends at the context's deadline, which the context itself may notice a
		// moment later.
		if !retry.Pause(following, time.Second) {
			return nil, context.Cause(following)
		}
		return nil, errors.New("the farm stopped reporting before the build had a result")
	}
	return Gather(ctx, f, last, EvidencePatience)
}

// cutOff returns the reason why a context ended, if err is what its deadline did to a stream. The
// other side may end the stream a moment before the context does.
func cutOff(ctx context.Context, err error) error {
	if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > deadlineSlack {
		return err
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

// deadlineSlack is longer than a stream ends before its deadline on a busy machine.
const deadlineSlack = 100 * time.Millisecond

// majorityInterval is the time between two questions whether the farm has a leader. If it has
// none for majorityPatience, people are told. An election takes only a second or two.
const (
	majorityInterval = 3 * time.Second
	majorityPatience = 30 * time.Second
)

// watchMajority ends a wait that would never end: a coordinator that has lost the others
// always shows the last state that it knew.
func (f *Farm) watchMajority(ctx context.Context, lost context.CancelCauseFunc) {
	since := time.Now()
	for ctx.Err() == nil {
		bounded, cancel := context.WithTimeout(ctx, majorityInterval)
		c, err := f.Farm().Cluster(bounded, &gavelv1.ClusterRequest{})
		cancel()
		switch {
		case err == nil && c.Leader != "":
			since = time.Now()
		case time.Since(since) > majorityPatience:
			lost(fmt.Errorf("%w: less than a majority of the coordinators has been running for %v", api.ErrNoCluster, majorityPatience))
			return
		}
		retry.Pause(ctx, majorityInterval)
	}
}

// Report returns a build's report as it is now.
func (f *Farm) Report(ctx context.Context, id [32]byte) (*Report, error) {
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return nil, fmt.Errorf("asking for build %x: %w", id[:6], refusal.Plain(err))
	}
	if b.State == build.Settled.String() || b.State == build.Pricing.String() {
		return Gather(ctx, f, b, shownPatience)
	}
	r := NewReport(b)
	r.Overview = f.overviewOf(ctx, b)
	if info, err := f.Info(ctx); err == nil { // the rest of the report does not need it
		r.Doing = sinceWhen(b, info.FarmMillis)
		r.Waiting = f.whyWaits(ctx, b, info)
	}
	return r, nil
}

// Verify checks an output file of this build against the farm's summary, and against
// everything that was saved beside the summary: signatures, the log, the draw and the verdict.
// Publish the file only if the answer is Confirmed.
func (f *Farm) Verify(ctx context.Context, r *Report, file string) (*dossier.Report, error) {
	if r.Unsaved {
		return nil, refusal.Because(fmt.Errorf("the attestations of build %s are not saved, because you may not write to the directory for them: DownloadInputs writes them to a directory of your own", r.Build))
	}
	if r.Summary == "" {
		return nil, refusal.Because(fmt.Errorf("build %s has no summary yet: the log publishes it a moment after the build has settled", r.Build))
	}
	cluster := f.Cluster()
	request := dossier.Request{Bundle: r.Summary, File: file, Cluster: hex.EncodeToString(cluster[:]), Recoveries: [][32]byte{f.Rosters().RecoveryID(cluster)}}
	return request.Check(ctx)
}
