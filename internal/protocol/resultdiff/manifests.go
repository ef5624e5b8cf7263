package resultdiff

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/compareresults"
	"gavel/verify/diff"
	"gavel/verify/logleaves"
)

// Log reads the files of a farm's transparency log.
type Log interface {
	Read(ctx context.Context, path string, maxBytes int64) ([]byte, error)
}

// CompareManifests compares results by their manifests (file lists) alone, for accounts that did not submit the build and so may
// not read its files. It compares the delivered result with the results of the attempts that `chosen` selects. The delivered
// manifest is public in the log. A worker may also read its own manifest, and the admin may read a slashed worker's.
func CompareManifests(ctx context.Context, store cas.Store, log Log, b *gavelv1.Build, chosen func(*gavelv1.Attempt) bool) *Answer {
	a, others := splitByResult(b)
	answer := &Answer{Build: hex.EncodeToString(b.Id), Same: len(others) == 0, Comparisons: []*diff.Report{}}
	if own := slices.DeleteFunc(slices.Clone(others), func(p *party) bool { return !chosen(p.attempt) }); len(own) > 0 {
		others = own // if own is empty, no chosen result differs from `a`, so compare all differing results
	}
	timeout, cancel := context.WithTimeout(ctx, UploadTimeout)
	defer cancel()
	for _, group := range byResult(others) {
		o := group[0]
		// The log entry and the worker's upload arrive shortly after the verdict. A recheck's result is never uploaded.
		comes := b.Delivered && chosen(o.attempt) && o.attempt.Round != build.RoundRecheck.String()
		for !(a.readDeliveredManifest(ctx, log) && o.read(ctx, store)) && comes && retry.Pause(timeout, RetryEvery) {
		}
		x, y, note := a.manifest, o.manifest, "Only the account that submitted the build can read its files"
		if x == nil || y == nil {
			x, y, note = a.placeholderManifest(), o.placeholderManifest(), "The files are not listed, because this key cannot read the file list of at least one result"
		}
		r := diff.Manifests(a.name, namesOf(group), x, y)
		r.Notes, answer.Comparisons = append(r.Notes, note), append(answer.Comparisons, r)
	}
	return answer
}

// readDeliveredManifest loads p.manifest from the transparency log, and reports whether it succeeded. The log has manifests only for delivered results.
func (p *party) readDeliveredManifest(ctx context.Context, log Log) bool {
	if p.manifest == nil && len(p.attempt.Manifest) == sha256.Size {
		sum, m := build.ID(p.attempt.Manifest), new(build.Manifest)
		raw, err := log.Read(ctx, logleaves.ManifestPath(sum), build.MaxManifestBytes)
		if err == nil && sha256.Sum256(raw) == sum && wire.Decode(raw, m) == nil {
			p.manifest = m
		}
	}
	return p.manifest != nil
}

// placeholderManifest returns a substitute for a worker's manifest that cannot be read. The substitute has only public facts: the
// command's exit status and the result's digest.
func (p *party) placeholderManifest() *build.Manifest {
	whole := build.Output{Path: "the whole result", Type: build.OutputFile, Size: p.attempt.ManifestBytes}
	copy(whole.Digest[:], p.attempt.Manifest)
	m := &build.Manifest{ExitCode: p.attempt.ExitCode, Outputs: []build.Output{whole}}
	for m.Status = build.StatusExited; m.Status < build.StatusMissingOutput && m.Status.String() != p.attempt.Status; m.Status++ {
	}
	return m
}

// Files compares the lists of files of a build's runs, apart from rechecks, which no worker uploads. It returns
// nil unless it can read them all before ctx ends, because a missing run may differ in other files.
func Files(ctx context.Context, store cas.Store, b *gavelv1.Build) (all []compareresults.Difference) {
	first, others := splitByResult(b)
	others = slices.DeleteFunc(others, func(p *party) bool { return p.attempt.Round == build.RoundRecheck.String() })
	read := func(p *party) bool { return p.read(ctx, store) }
	for _, group := range byResult(others) {
		for !read(first) || !slices.ContainsFunc(group, read) { // workers upload a differing result after the verdict
			if !retry.Pause(ctx, RetryEvery) {
				return nil
			}
		}
		all = append(all, compareresults.Compare(first.manifest, group[slices.IndexFunc(group, read)].manifest)...)
	}
	return all
}
