//go:build linux

package check

import (
	"testing"

	"gavel/internal/proof/requirement"
	"gavel/verify/attest"
	"gavel/verify/gitsource"
)

// A gavel.toml that cannot be read made a bundle unconfirmed, but the bundle passed once its graph.proof was deleted.
func TestABundleWithoutItsGraphNeedsReadableJobs(t *testing.T) {
	for jobs, want := range map[string]requirement.Verdict{twoJobs: requirement.Verified, twoJobs + "newer = true": requirement.Unconfirmed} {
		f := newFarm(t)
		r := f.saved(t, f.Alone(twice, task{In: sources, Out: files{"other": "other"}}), "other")
		b := &Bundle{Report: must(r.CheckBundle(t.Context(), nil))}
		r.Source, r.File = t.TempDir(), "other"
		sh(t, r.Source, "git init -q; echo '"+jobs+"' >gavel.toml; git add .; git commit -qm jobs")
		r.Checkout = must(OpenCheckout(t.Context(), r.Source))
		root := must(gitsource.Tree(t.Context(), r.Source, r.Checkout.Commit))
		signed := new(attest.Recipe)
		signed.Source = "git+https://example.org/r@" + r.Checkout.Commit
		signed.InputRoot = attest.Digest{SHA256: root.SHA256, SizeBytes: root.SizeBytes}
		must(0, r.compareTree(t.Context(), b, signed, nil))
		if b.Verdict() != want {
			t.Errorf("want %v for %s:\n%s", want, jobs, b.Report)
		}
	}
}
