package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm/escrow"
	"gavel/verify/diff"
)

// DiffAnswer is the JSON output of gavel diff.
type DiffAnswer struct {
	// Build is the build's id in hex. It is empty if gavel diff compared two local paths.
	Build string `json:"build,omitempty"`
	Same  bool   `json:"same"`
	// Comparisons holds one report for each uploaded result that differs from the delivered one, or a single report for two local paths.
	Comparisons []*diff.Report `json:"comparisons"`
	// Missing lists the workers whose results differ but were not uploaded, and so cannot be compared.
	Missing []string `json:"missing,omitempty"`
	// FailingRun is as in Report. Only DiffBuild sets it, and only for the build's requester.
	FailingRun *FailingRun `json:"failing_run,omitempty"`
}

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
		return f.compareLists(ctx, store, b, me.ran), nil
	}
	if !me.owns(b) && len(b.Slashed) > 0 && f.isAdmin(ctx, me) {
		return f.compareLists(ctx, store, b, func(a *gavelv1.Attempt) bool { return len(a.Result) > 0 && slices.Contains(b.Slashed, a.Worker) }), nil
	}
	answer, err := compareBuild(ctx, store, b, o)
	if err == nil && len(answer.Missing) > 0 && !me.owns(b) {
		return nil, f.explainHiddenBlob(ctx, b, cas.ErrNotFound)
	}
	if err == nil && me.owns(b) && len(buildlog.Failing(b)) > 0 {
		timeout, cancel := context.WithTimeout(ctx, shownTimeout)
		defer cancel()
		s := runSource{build: b, read: f.runReader(ctx, b), declaresReports: len(storedAction(ctx, store, b).NotCompared()) > 0}
		answer.FailingRun = s.awaitFailingRun(ctx, timeout)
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

// compareBuild calls CompareResults, and waits up to EvidencePatience for workers to upload their results.
func compareBuild(ctx context.Context, store cas.Store, b *gavelv1.Build, o diff.Options) (*DiffAnswer, error) {
	return CompareResults(ctx, store, b, o, EvidencePatience)
}

// CompareResults is like DiffBuild, for a build and a store that the caller already has. It waits
// up to the given time for results that are not uploaded yet.
func CompareResults(ctx context.Context, store cas.Store, b *gavelv1.Build, o diff.Options, wait time.Duration) (*DiffAnswer, error) {
	a, others := splitByResult(b)
	if a == nil {
		return nil, fmt.Errorf("build %s is %s and has no results to compare yet. To see its progress, run `gavel status`", shortBuild(b), b.State)
	}
	answer := &DiffAnswer{Build: hex.EncodeToString(b.Id), Same: len(others) == 0, Comparisons: []*diff.Report{}}
	timeout, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for _, group := range byResult(others) {
		r, err := compareParties(ctx, timeout, store, a, group, o)
		switch {
		case errors.Is(err, cas.ErrNotFound):
			answer.Missing = append(answer.Missing, namesOf(group))
		case err != nil:
			return nil, err
		default:
			answer.Comparisons = append(answer.Comparisons, r)
		}
	}
	return answer, nil
}

// byResult groups workers with the same result, in order of their first appearance.
func byResult(parties []*party) (groups [][]*party) {
	at := make(map[string]int)
	for _, p := range parties {
		key := string(p.attempt.Result)
		i, known := at[key]
		if !known {
			i = len(groups)
			at[key] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], p)
	}
	return groups
}

func namesOf(parties []*party) string {
	names := make([]string, len(parties))
	for i, p := range parties {
		names[i] = p.name
	}
	return strings.Join(names, ", ")
}

// compareParties compares the result of worker a with the result that a group of other workers got. If a file is
// missing, it retries until the context `timeout` is done. The error then wraps cas.ErrNotFound.
func compareParties(ctx, timeout context.Context, store cas.Store, a *party, group []*party, o diff.Options) (*diff.Report, error) {
	for {
		r, err := compareOnce(ctx, store, a, group, o)
		if !errors.Is(err, cas.ErrNotFound) || !retry.Pause(timeout, evidenceEvery) {
			return r, err
		}
	}
}

func compareOnce(ctx context.Context, store cas.Store, a *party, group []*party, o diff.Options) (*diff.Report, error) {
	if !a.read(ctx, store) {
		return nil, fmt.Errorf("reading the result from %s: %w", a.name, cas.ErrNotFound)
	}
	for _, p := range group { // any worker's manifest will do, but some workers may not have uploaded theirs yet
		if p.read(ctx, store) {
			return diff.Results(ctx, a.name, namesOf(group), a.manifest, p.manifest, opener(store), o)
		}
	}
	return nil, fmt.Errorf("reading the result from %s: %w", namesOf(group), cas.ErrNotFound)
}

func opener(store cas.Store) diff.Opener {
	return func(ctx context.Context, sum [32]byte, size uint64) (io.ReadCloser, error) {
		return store.Open(ctx, cas.OfSum(sum, int64(size)))
	}
}
