//go:build !js

package check

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/gitsource"
)

// Request holds the command-line options of a check.
type Request struct {
	dossier.Request // its fields Bundle, Key, With and Alone are used only by CheckBundle
	// Proof is the path of a proof file. Gathered is a proof fetched from a farm; if it is set, Proof is ignored.
	Proof    string
	Gathered *lineage.Proof
	// WithdrawnBy names the challenge that withdrew the bundle's result, if the farm reports one. Only CheckBundle uses it.
	WithdrawnBy string
	// Source is the path of a clone. Checkout, if set, is used instead.
	Source   string
	Checkout *Checkout
	// Job names the job of the commit that must have made the file, as JOB, FILE or FILE:JOB. Without it, the file's path decides.
	Job string
	// AllOutputs has all files of the build, if the check of File speaks for them too.
	AllOutputs []attest.Subject
	// OfNoStep says that File is a shift's list of exit statuses. No step made it, so CheckBundle looks for none.
	OfNoStep bool
	// AllowUnexplained lets inputs of unknown origin pass. Tag, if set, demands that a CI job built or fetched the file for
	// that Git tag. Options has the details of both.
	AllowUnexplained bool
	Tag              string // Source is read at this tag's commit
}

// OpenCheckout reads the commit that a clone has checked out.
func OpenCheckout(ctx context.Context, dir string) (*Checkout, error) {
	return openCheckout(ctx, dir, "HEAD")
}

// open reads the commit of the request's tag, or else the one that its clone has checked out. It returns nil without a clone.
func (r *Request) open(ctx context.Context) (*Checkout, error) {
	switch {
	case r.Checkout != nil || r.Source == "":
		return r.Checkout, nil
	case r.Tag == "":
		return OpenCheckout(ctx, r.Source)
	}
	found, err := gitcheckout.FindTag(ctx, r.Source, r.Tag)
	if err != nil {
		return nil, err
	}
	return openCheckout(ctx, r.Source, found.Commit)
}

func (r *Request) location() location { return locate(r.File, r.Checkout.top) }

// openCheckout reads a commit. revision is "HEAD" or a full id.
func openCheckout(ctx context.Context, dir, revision string) (*Checkout, error) {
	c, err := gitsource.At(ctx, dir, revision)
	if err != nil {
		return nil, err
	}
	files := make(map[string]commitFile, len(c.Files))
	for name, f := range c.Files {
		files[name] = commitFile{f.SHA256, f.Written, f.Target, f.Executable, f.SizeBytes}
	}
	top, err := realPath(dir) // resolve links first, or the ".." below could lead to the wrong directory
	if err != nil {
		return nil, err
	}
	top = filepath.Join(top, strings.Repeat("../", strings.Count(c.Dir, "/")))
	out := newCheckout(c.ID, c.Dir, files)
	out.unfetched = c.Unfetched
	out.read = func(name string) []byte {
		if raw := gitcheckout.Show(ctx, top, c.ID, name); sha256.Sum256(raw) == files[name].sum {
			return raw
		}
		return nil
	}
	out.deriveGit = func(dir string, u *upload) (smallGit, error) {
		d, err := gitcheckout.Derive(ctx, top, c.ID, dir, gitcheckout.Seen{Sizes: u.sizes, Sums: u.git})
		git := smallGit{files: map[string]lineage.Digest{}, lacks: d.Lacks, otherHistory: d.OtherHistory}
		for name, digest := range d.Files {
			git.files[name] = lineage.Digest(digest)
		}
		return git, err
	}
	out.top = top
	out.history = historyOf(ctx, top, c.ID)
	out.jobs = newJobBook(out)
	return out, nil
}

// Check reads the files that the request names and checks them. A damaged proof gives a failed report, not an error. Every error is a
// *dossier.BadRequest. Check returns as soon as ctx ends, because a file may be a pipe that nobody writes to.
func (r *Request) Check(ctx context.Context) (*Report, error) {
	if r.Bundle != "" || r.Key != "" || r.With != "" || r.Alone {
		return nil, &dossier.BadRequest{Malformed: true, Err: errors.New("a proof needs no other files: omit BUNDLE, --key, --with and --alone")}
	}
	var report *Report
	done := make(chan error, 1)
	go func() {
		var err error
		report, err = r.check(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		if bad := new(dossier.BadRequest); err != nil && !errors.As(err, &bad) {
			err = &dossier.BadRequest{Err: err}
		}
		return report, err
	case <-ctx.Done():
		return nil, &dossier.BadRequest{Err: fmt.Errorf("interrupted before everything was read: %w", ctx.Err())}
	}
}

func (r *Request) check(ctx context.Context) (*Report, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if err := r.checkJobFlag(); err != nil {
		return nil, err
	}
	var checkout *Checkout
	opened := make(chan error, 1)
	go func() {
		var err error
		checkout, err = r.open(ctx)
		opened <- err
	}()
	d, err := r.Demands()
	if err != nil {
		return nil, err
	}
	p := r.Gathered
	if p == nil {
		if p, err = read(r.Proof); errors.Is(err, lineage.ErrProof) {
			return Failed(d.Artifact, err), nil
		} else if err != nil {
			return nil, fmt.Errorf("reading the proof: %w", err)
		}
	}
	o := Options{Trust: d.Trust, Cluster: d.Cluster, Tag: r.Tag, StatusLists: d.StatusLists, Policy: d.Policy, Now: d.Trust.AsOf, Bar: d.Bar, AllowUnexplained: r.AllowUnexplained}
	o.inWorkspace, o.Path, o.Job = inWorkspace, r.File, r.Job
	if o.Now.IsZero() {
		o.Now = time.Now()
	}
	q := startCheck(p, d.Artifact, o) // check the evidence while git reads the commit
	if err := <-opened; err != nil {
		return nil, err
	}
	q.Checkout = checkout
	return q.finish(), q.unclear
}

// JobUsage describes --job.
const JobUsage = "with --source: the `JOB` that must have made the file, a committed file of jobs such as nightly.toml, or FILE:JOB (default: the job with an output at the file's path)"

func (r *Request) checkJobFlag() error {
	if r.Job != "" && r.Source == "" && r.Checkout == nil {
		return &dossier.BadRequest{Malformed: true, Err: errors.New("--job needs --source CLONE, because the commit has the jobs")}
	}
	return nil
}

func read(path string) (*lineage.Proof, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(f, lineage.MaxProofBytes+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return lineage.Decode(raw)
}
