// Package resultdiff explains why the runs of one build disagree: which files differ, and which run and tests failed.
// The client and the web pages share it. It only reads, and never changes a verdict.
package resultdiff

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/diff"
)

const (
	// UploadTimeout is how long gavel waits for workers to upload a result that differs.
	UploadTimeout = 5 * time.Second
	// RetryEvery is the pause before gavel asks again for something that a worker uploads after the verdict.
	RetryEvery = 200 * time.Millisecond
)

// Answer is the JSON output of gavel diff.
type Answer struct {
	// Build is the build's id in hex. It is empty if gavel diff compared two local paths.
	Build string `json:"build,omitempty"`
	Same  bool   `json:"same"`
	// Comparisons holds one report for each uploaded result that differs from the delivered one, or a single report for two local paths.
	Comparisons []*diff.Report `json:"comparisons"`
	// Missing lists the workers whose results differ but were not uploaded, and so cannot be compared.
	Missing []string `json:"missing,omitempty"`
	// FailingRun is set only for the build's requester. Compare leaves it nil.
	FailingRun *FailingRun `json:"failing_run,omitempty"`
}

// Compare reports how the workers' results of a build differ. It waits up to
// the given time for results that are not uploaded yet.
func Compare(ctx context.Context, store cas.Store, b *gavelv1.Build, o diff.Options, wait time.Duration) (*Answer, error) {
	a, others := splitByResult(b)
	if a == nil {
		return nil, fmt.Errorf("build %s is %s and has no results to compare yet. To see its progress, run `gavel status`", shortid.OfHex(hex.EncodeToString(b.Id)), b.State)
	}
	answer := &Answer{Build: hex.EncodeToString(b.Id), Same: len(others) == 0, Comparisons: []*diff.Report{}}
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

// Differ reports whether the workers of a build revealed different results.
func Differ(b *gavelv1.Build) bool {
	_, others := splitByResult(b)
	return len(others) > 0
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
		if !errors.Is(err, cas.ErrNotFound) || !retry.Pause(timeout, RetryEvery) {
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

// maxManifestBytes limits the size of a manifest that is read into memory. It is enough for 200,000 outputs.
const maxManifestBytes = 256 << 20

// ReadManifest reads a result's manifest, the list of its outputs. The manifest must be in the store already. Only the requester may read it.
func ReadManifest(ctx context.Context, from cas.Store, sum []byte, size uint64) (*build.Manifest, error) {
	if len(sum) != 32 || size > maxManifestBytes {
		return nil, fmt.Errorf("reading the result: its manifest is invalid (digest length %d, size %d bytes)", len(sum), size)
	}
	r, err := from.Open(ctx, cas.OfSum([32]byte(sum), int64(size)))
	if err != nil {
		return nil, fmt.Errorf("reading the result: %w", err)
	}
	defer r.Close()
	raw, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("reading the result: %w", err)
	}
	m := new(build.Manifest)
	if err := wire.Decode(raw, m); err != nil {
		return nil, fmt.Errorf("reading the result: %w", err)
	}
	return m, nil
}
