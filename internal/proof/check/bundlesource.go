//go:build !js

package check

import (
	"cmp"
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"gavel/internal/base/plural"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
	"gavel/verify/gitsource"
	"gavel/verify/keys"
)

// ComparedInputs begins the fact that the comparison with a clone adds to a bundle's report.
const ComparedInputs = "the inputs are "

// compareBundle compares the build of a genuine bundle with the reader's clone. Its steps are checked as a proof. Without
// steps only one kind of build passes: one whose inputs are exactly the tree of a commit.
//
// The commit is the clone's HEAD. A build may name another one, if a reference of the clone reaches that.
func (r *Request) compareBundle(ctx context.Context, b *Bundle, today Today) error {
	signed := signedRecipe(b)
	commit := "HEAD"
	if _, named, err := attest.ParseSource(cmp.Or(signed.Source, r.sourceInGraph(b))); err == nil {
		reached, err := reaches(ctx, r.Source, named)
		if err != nil {
			return err
		}
		if !reached {
			b.Fail("the build is of commit %s, which no branch or tag of the clone reaches: it was amended, reset or never pushed", named)
			return nil
		}
		commit = named
	}
	var err error
	if r.Checkout, err = openCheckout(ctx, r.Source, commit); err != nil {
		return err
	}
	var caveats []string
	if commit != "HEAD" && commit != headOf(ctx, r.Source) {
		caveats = append(caveats, fmt.Sprintf("of commit %.12s and not of HEAD", commit))
	}
	if !r.Alone && b.shouldCheckInputs() {
		if err := cmp.Or(r.checkBelow(ctx, b, today), b.unclear); err != nil {
			return err
		}
	}
	if err := r.refuseJobsOutputs(b, signed); err != nil || !b.Genuine() {
		return err
	}
	switch {
	case b.Below == nil:
		return r.compareTree(ctx, b, signed, append(caveats, headline.RequestersCommand))
	case signed.Source != "":
		return r.compareTree(ctx, b, signed, append(caveats, b.Below.claimCaveats()...))
	}
	b.Compared(ComparedInputs+"compared with the clone: "+b.Below.origin(), append(caveats, b.Below.claimCaveats()...)...)
	return nil
}

// refuseJobsOutputs fails a build that is no job's, if a job of the commit declares the file or one of r.AllOutputs.
func (r *Request) refuseJobsOutputs(b *Bundle, signed *attest.Recipe) error {
	unexplained := b.Below == nil && signed.Source == "" // it may be the job's build, and compareTree refuses it
	if unexplained || !b.Genuine() || b.Below != nil && b.Below.MadeBy != nil {
		return nil
	}
	names := slices.Clone(b.Subjects)
	for _, o := range r.AllOutputs {
		names = append(names, o.Name)
	}
	claims, err := r.Checkout.jobs.(*jobBook).claimsFor(r.location(), r.Job, names)
	if claims != nil {
		c := claims[0]
		b.Fail("job %s of commit %.12s makes %s, so only gavel run %s makes it, and gavel submit does not", quoted(c.Name), r.Checkout.Commit, c.shown(), shown(c.Name))
	}
	return err
}

// signedRecipe returns what a worker's attestation says about its build. It is empty for the farm's summary.
func signedRecipe(b *Bundle) *attest.Recipe {
	if b.Report.Bundle != nil {
		if public, err := keys.ParsePKIX(b.Report.Bundle.PKIX); err == nil {
			if recipe, err := attest.ReadRecipe(b.BundleBytes, public); err == nil {
				return recipe
			}
		}
	}
	return new(attest.Recipe)
}

// sourceInGraph returns the source that the bundle's build has in the graph beside it, or "". The check of the graph binds it to the build.
func (r *Request) sourceInGraph(b *Bundle) string {
	raw, _ := readBeside(filepath.Join(cmp.Or(r.With, filepath.Dir(r.Bundle)), lineage.GraphFile), lineage.MaxProofBytes) // checkBelow reports the error
	p, err := lineage.Decode(raw)
	if err != nil {
		return ""
	}
	id, _ := shortid.Whole(b.Build)
	at := slices.IndexFunc(p.Builds, func(x lineage.Build) bool { return x.ID == id && len(x.Actions) > 0 })
	if at < 0 {
		return ""
	}
	action, err := lineage.ParseAction(lineage.NewBlobs(p.Blobs)[p.Builds[at].Actions[0].Digest])
	if err != nil {
		return ""
	}
	return action.Source
}

// compareTree computes the input root of the commit that a worker has signed, and compares it with the one in the attestation.
func (r *Request) compareTree(ctx context.Context, b *Bundle, signed *attest.Recipe, caveats []string) (err error) {
	c := r.Checkout
	if signed.Source == "" {
		b.Fail("the build's inputs are unexplained, because the evidence does not list them: there is no %s for the bundle. Ask the farm with gavel verify FILE --source CLONE, or get a proof from gavel prove", lineage.GraphFile)
		return nil
	}
	jobs, at := c.jobs.(*jobBook), r.location()
	if why := jobs.whyUnknown(at); why != "" && b.Below == nil { // the check of a graph has said so already
		b.Weaken(headline.UnreadJobs, why)
		if !r.Lax {
			b.Failures = checkfailure.AddShortfall(b.Report, b.Failures, headline.UnreadJobs, why)
		}
	}
	var root *gitsource.Root
	if signed.DependencyRoot == (attest.Digest{}) {
		root, err = gitsource.Check(ctx, r.Source, c.Commit, signed.InputRoot.SHA256, signed.InputRoot.SizeBytes)
	} else {
		root, err = gitsource.CheckBeside(ctx, r.Source, c.Commit, signed.InputRoot.SHA256, signed.InputRoot.SizeBytes, signed.DependencyRoot)
	}
	switch {
	case errors.Is(err, gitsource.ErrOtherRoot), errors.Is(err, gitsource.ErrTree):
		b.Fail("%v", err)
		return nil
	case err != nil:
		return err
	}
	b.Compared(ComparedInputs+fmt.Sprintf("the files of commit %s, as computed from %s (%s)", c.Commit, r.Source, plural.Of(root.Files, "file", "files")), caveats...)
	if len(c.Commit) == 2*sha1.Size {
		b.NotProven = append(b.NotProven, "that no other files have the same commit id: the id is a SHA-1 hash, for which collisions can be made. A repository with SHA-256 ids does not have this problem")
	}
	return nil
}
