package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/base/shortid"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/protocol/resultdiff"
	"gavel/raftfsm/escrow"
	"gavel/verify/diff"
)

const (
	// EvidencePatience is how long gavel waits for workers to upload a result that differs.
	EvidencePatience = resultdiff.UploadTimeout
	// shownTimeout replaces EvidencePatience in Farm.Report. It is shorter because Farm.Report is usually called long
	// after the build has settled, when a missing result will probably never be uploaded.
	shownTimeout = time.Second
)

// DiffAnswer is the JSON output of gavel diff.
type DiffAnswer = resultdiff.Answer

// DiffBuild connects to a farm and reports how the workers' results of one build differ. name is the build's id, or a prefix of it.
func DiffBuild(ctx context.Context, farm, key, name string, o diff.Options) (*DiffAnswer, error) {
	f, err := ConnectKey(ctx, farm, key)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	id, err := f.Build(ctx, name)
	if err != nil {
		return nil, err
	}
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return nil, fmt.Errorf("asking for build %s: %w", shortid.Of(id), refusal.Plain(err))
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	me, err := f.self.accountFor(ctx, b)
	if err != nil {
		return nil, err
	}
	if !me.owns(b) && slices.ContainsFunc(b.Attempts, me.ran) {
		return resultdiff.CompareManifests(ctx, store, published{f.Client}, b, me.ran), nil
	}
	if !me.owns(b) && len(b.Slashed) > 0 && f.isAdmin(ctx, me) {
		return resultdiff.CompareManifests(ctx, store, published{f.Client}, b, func(a *gavelv1.Attempt) bool { return len(a.Result) > 0 && slices.Contains(b.Slashed, a.Worker) }), nil
	}
	answer, err := resultdiff.Compare(ctx, store, b, o, resultdiff.UploadTimeout)
	if err == nil && len(answer.Missing) > 0 && !me.owns(b) {
		return nil, f.explainHiddenBlob(ctx, b, cas.ErrNotFound)
	}
	if err == nil && me.owns(b) && len(buildlog.Failing(b)) > 0 {
		timeout, cancel := context.WithTimeout(ctx, shownTimeout)
		defer cancel()
		s := resultdiff.RunSource{Build: b, Read: f.runReader(ctx, b), DeclaresReports: len(storedAction(ctx, store, b).NotCompared()) > 0}
		answer.FailingRun = s.Await(ctx, timeout)
	}
	return answer, err
}

// isAdmin reports whether an account is the admin. It returns false if the request fails.
func (f *Farm) isAdmin(ctx context.Context, me account) bool {
	ledger, _ := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	return slices.ContainsFunc(ledger.GetAccounts(), func(a *gavelv1.Account) bool {
		return me.is(a.Id) && a.Role == escrow.Admin.String()
	})
}
