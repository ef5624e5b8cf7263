package client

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
	"gavel/verify/diff"
	"gavel/verify/evidence"
)

// compareLists compares results by their manifests (file lists) alone, for accounts that did not submit the build and so may
// not read its files. It compares the delivered result with the results of the attempts that `chosen` selects. The delivered
// manifest is public in the log. A worker may also read its own manifest, and the admin may read a slashed worker's.
func (f *Farm) compareLists(ctx context.Context, store cas.Store, b *gavelv1.Build, chosen func(*gavelv1.Attempt) bool) *DiffAnswer {
	a, others := splitByResult(b)
	answer := &DiffAnswer{Build: hex.EncodeToString(b.Id), Same: len(others) == 0, Comparisons: []*diff.Report{}}
	if own := slices.DeleteFunc(slices.Clone(others), func(p *party) bool { return !chosen(p.attempt) }); len(own) > 0 {
		others = own // if own is empty, no chosen result differs from `a`, so compare all differing results
	}
	timeout, cancel := context.WithTimeout(ctx, EvidencePatience)
	defer cancel()
	for _, group := range byResult(others) {
		o := group[0]
		// The log entry and the worker's upload arrive shortly after the verdict. A recheck's result is never uploaded.
		comes := b.Delivered && chosen(o.attempt) && o.attempt.Round != build.RoundRecheck.String()
		for !(f.readDeliveredManifest(ctx, a) && o.read(ctx, store)) && comes && retry.Pause(timeout, evidenceEvery) {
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
func (f *Farm) readDeliveredManifest(ctx context.Context, p *party) bool {
	if p.manifest == nil && len(p.attempt.Manifest) == sha256.Size {
		sum, m := build.ID(p.attempt.Manifest), new(build.Manifest)
		raw, err := published{f.Client}.Read(ctx, evidence.ManifestPath(sum), build.MaxManifestBytes)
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
