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
	"gavel/internal/base/retry"
	"gavel/internal/logins"
	"gavel/internal/proof/check"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// Wait waits until the newest try of a request has a result, and returns the request's report. It calls `seen`, which may
// be nil, for each change of that build. It never submits a build again; Finish does.
func (f *Farm) Wait(ctx context.Context, id [32]byte, seen func(*gavelv1.Build)) (*Report, error) {
	id, _ = f.LastTry(ctx, id) // the wait outlasts a change of leader, and reports any other error
	r, last, err := f.waitForTry(ctx, id, seen)
	if err != nil {
		return nil, err
	}
	return f.withEarlierTries(ctx, r, last)
}

// waitForTry waits for one build, and returns its own report and its last state.
func (f *Farm) waitForTry(ctx context.Context, id [32]byte, seen func(*gavelv1.Build)) (*Report, *gavelv1.Build, error) {
	last, err := f.awaitResult(ctx, id, seen)
	if err != nil {
		return nil, nil, err
	}
	r, err := Gather(ctx, f, last, EvidencePatience)
	return r, last, err
}

func (f *Farm) awaitResult(ctx context.Context, id [32]byte, seen func(*gavelv1.Build)) (*gavelv1.Build, error) {
	var last *gavelv1.Build
	following, lost := context.WithCancelCause(ctx)
	defer lost(nil)
	go f.watchMajority(following, lost)
	for b, err := range f.WatchBuild(following, id) {
		if err != nil && errors.Is(context.Cause(following), api.ErrNoCluster) {
			err = context.Cause(following)
		}
		if err != nil {
			return nil, timeoutCause(following, err)
		}
		last = b
		if seen != nil {
			seen(b)
		}
		if b.State == build.Pricing.String() {
			break // the result is known; only its price is missing
		}
	}
	if last == nil {
		return nil, errors.New("the farm's answer lacks the build's state")
	}
	if following.Err() != nil {
		return nil, context.Cause(following)
	}
	if last.State != build.Settled.String() && last.State != build.Pricing.String() {
		// The server may have ended the stream at the context's deadline, a moment before the context expires here. Wait for that.
		if !retry.Pause(following, time.Second) {
			return nil, context.Cause(following)
		}
		return nil, errors.New("the farm stopped sending status updates before the build had a result")
	}
	return last, nil
}

// timeoutCause returns context.Cause(ctx) if the deadline of ctx is past or within deadlineSlack, and err otherwise. The
// slack is needed because the server may end a stream a moment before ctx itself expires.
func timeoutCause(ctx context.Context, err error) error {
	if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > deadlineSlack {
		return err
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

// deadlineSlack is the margin that timeoutCause allows: a stream error that comes at most this long before the context's
// deadline counts as a timeout.
const deadlineSlack = 100 * time.Millisecond

// majorityInterval is the time between two checks that the farm has a leader. majorityTimeout is how long Wait
// tolerates a farm without a leader before it fails. An election takes only a second or two.
const (
	majorityInterval = 3 * time.Second
	majorityTimeout  = 30 * time.Second
)

// watchMajority calls `lost` when the farm has had no leader for majorityTimeout, which means that no majority of the coordinators
// is running. Without this check Wait would never end, because an isolated coordinator keeps reporting its last known state.
func (f *Farm) watchMajority(ctx context.Context, lost context.CancelCauseFunc) {
	since := time.Now()
	for ctx.Err() == nil {
		bounded, cancel := context.WithTimeout(ctx, majorityInterval)
		c, err := f.Farm().Cluster(bounded, &gavelv1.ClusterRequest{})
		cancel()
		switch {
		case err == nil && c.Leader != "":
			since = time.Now()
		case time.Since(since) > majorityTimeout:
			lost(fmt.Errorf("%w: no leader was seen for %v, so half or more of the coordinators are probably down or cannot be reached", api.ErrNoCluster, majorityTimeout))
			return
		}
		retry.Pause(ctx, majorityInterval)
	}
}

// Report returns the report of the request to which a build belongs, as it is now.
func (f *Farm) Report(ctx context.Context, id [32]byte) (*Report, error) {
	b, err := f.lastTry(ctx, id)
	if err != nil {
		return nil, err
	}
	r, err := f.reportOfTry(ctx, b)
	if err != nil {
		return nil, err
	}
	return f.withEarlierTries(ctx, r, b)
}

// Report returns the report of a placed order as it is now. Unlike Farm.Report, it knows whether another request pays.
func (p *Placed) Report(ctx context.Context, f *Farm) (*Report, error) {
	r, err := f.Report(ctx, p.ID)
	if err == nil {
		r.addPlacement(p)
	}
	return r, err
}

func (f *Farm) reportOfTry(ctx context.Context, b *gavelv1.Build) (*Report, error) {
	if b.State == build.Settled.String() || b.State == build.Pricing.String() {
		return Gather(ctx, f, b, shownTimeout)
	}
	r := NewReport(b)
	r.Overview = f.overviewOf(ctx, b)
	if info, err := f.Info(ctx); err == nil { // ignore an error, because the rest of the report does not need Info
		r.Doing = describeProgress(b, info.FarmMillis)
		r.Waiting = f.whyWaits(ctx, b, info)
	}
	return r, nil
}

// Verify checks one output file of the build that r describes. It checks the file against the saved verification summary
// and evidence: signatures, the log, the draw and the verdict. It also fetches the steps that made the build's inputs, and
// checks them as gavel verify BUILD does. The report is Verified only if two more machines vouch for each step.
func (f *Farm) Verify(ctx context.Context, r *Report, file string) (*dossier.Report, error) {
	if r.Unsaved {
		return nil, refusal.Because(fmt.Errorf("the attestations of build %s are not saved, because you may not write to the attestation directory: use DownloadInputs to save them in a directory of your own", r.Build))
	}
	if r.Summary == "" {
		return nil, refusal.Because(fmt.Errorf("build %s has no summary yet: the log publishes the summary a moment after the build has settled", r.Build))
	}
	cluster := f.Cluster()
	request := dossier.Request{Bundle: r.Summary, File: file, Recoveries: [][32]byte{f.Rosters().RecoveryID(cluster)}}
	logins.ReadTrust(&request, "")
	f.Pin(&request)
	var id build.ID
	if raw, err := hex.DecodeString(r.Build); err == nil {
		copy(id[:], raw)
	}
	today := func(ctx context.Context, _ *check.Request, file lineage.Sum) (*lineage.Proof, string, error) {
		p, _, err := gather.File(ctx, &lineageclient.Farm{Client: f.Client}, file, lineageclient.OptionsOf(id))
		return lineageclient.Shown(p, err)
	}
	report, err := (&check.Request{Request: request, WithdrawnBy: r.WithdrawnBy}).CheckBundle(ctx, today)
	if err == nil && report.Genuine() && r.FailedTests() != nil {
		report.Fail("%v", r.FailedTests())
	}
	return report, err
}
