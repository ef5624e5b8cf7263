package resultdiff

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/verify/compareresults"
	"gavel/verify/diff"
)

// party is one side of a comparison of results: a worker, its run of the build, and the manifest of its result.
type party struct {
	name     string
	attempt  *gavelv1.Attempt
	manifest *build.Manifest
}

// Explain describes how the results of a build differ, down to the first differing file and byte. It returns "" if they
// are equal, or if the results were not uploaded before ctx ended.
func Explain(ctx context.Context, store cas.Store, b *gavelv1.Build) string {
	a, others := splitByResult(b)
	for len(others) > 0 {
		if text := compareSides(ctx, store, a, others); text != "" || !retry.Pause(ctx, RetryEvery) {
			return text
		}
	}
	return ""
}

// splitByResult splits the workers that revealed a result into the two sides of a comparison. `a` is a worker with the
// delivered result, or else the first worker that revealed a result. `others` are the workers whose results differ from
// a's.
func splitByResult(b *gavelv1.Build) (a *party, others []*party) {
	var opened []*party
	for _, t := range b.Attempts {
		if len(t.Result) == 0 {
			continue
		}
		p := &party{name: t.Worker, attempt: t}
		if t.Round == build.RoundRecheck.String() {
			p.name += " (second try)"
		}
		opened = append(opened, p)
		if a == nil && bytes.Equal(t.Result, b.Result) {
			a = p
		}
	}
	if a == nil && len(opened) > 0 {
		a = opened[0]
	}
	for _, p := range opened {
		if !bytes.Equal(p.attempt.Result, a.attempt.Result) {
			others = append(others, p)
		}
	}
	return a, others
}

// compareSides describes how a's result differs from the first readable result in `others`. It returns "" if no such pair can be read yet.
func compareSides(ctx context.Context, store cas.Store, a *party, others []*party) string {
	if !a.read(ctx, store) {
		return ""
	}
	for _, o := range others {
		if !o.read(ctx, store) {
			continue
		}
		differences := compareresults.Compare(a.manifest, o.manifest)
		var first *compareresults.ByteDifference
		cause := ""
		if path, ok := compareresults.FirstContent(differences); ok {
			var err error
			first, err = firstDifferingByte(ctx, store, a.manifest, o.manifest, path)
			if errors.Is(err, cas.ErrNotFound) {
				continue // workers upload the manifest before the files
			}
			if err == nil {
				cause = causeAt(ctx, store, a.manifest, o.manifest, path)
			}
		}
		return compareresults.Explain(a.name, o.name, differences, first) + cause
	}
	return ""
}

// causeAt returns a sentence about why the files at path differ, or "" if a quick comparison proves no cause. gavel diff
// makes a slower, fuller comparison.
func causeAt(ctx context.Context, store cas.Store, a, b *build.Manifest, path string) string {
	only := func(m *build.Manifest) *build.Manifest {
		out := &build.Manifest{Status: build.StatusExited}
		for _, o := range m.Outputs {
			if o.Path == path {
				out.Outputs = append(out.Outputs, o)
			}
		}
		return out
	}
	r, err := diff.Results(ctx, "a", "b", only(a), only(b), opener(store), diff.Options{})
	if err != nil || !r.Known() {
		return ""
	}
	return " Likely why: " + r.Sentence() + "."
}

func (p *party) read(ctx context.Context, store cas.Store) bool {
	if p.manifest == nil {
		// All errors are ignored. A missing manifest may still be uploaded later, and other errors must not keep the user
		// from seeing the verdict.
		p.manifest, _ = ReadManifest(ctx, store, p.attempt.Manifest, p.attempt.ManifestBytes)
	}
	return p.manifest != nil
}

// firstDifferingByte returns the first byte in which the file at path differs between the results a and b.
func firstDifferingByte(ctx context.Context, store cas.Store, a, b *build.Manifest, path string) (*compareresults.ByteDifference, error) {
	left, err := openOutput(ctx, store, a, path)
	if err != nil {
		return nil, err
	}
	defer left.Close()
	right, err := openOutput(ctx, store, b, path)
	if err != nil {
		return nil, err
	}
	defer right.Close()
	return compareresults.FirstDifference(left, right)
}

func openOutput(ctx context.Context, store cas.Store, m *build.Manifest, path string) (io.ReadCloser, error) {
	for i := range m.Outputs {
		if o := &m.Outputs[i]; o.Path == path {
			return store.Open(ctx, cas.OfSum(o.Digest, int64(o.Size)))
		}
	}
	return nil, fmt.Errorf("the result has no output %q", path)
}
