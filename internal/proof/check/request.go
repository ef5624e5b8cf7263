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

	"gavel/internal/base/checkout"
	"gavel/internal/proof/lineage"
	"gavel/verify/dossier"
	"gavel/verify/source"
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
	// AllowUnexplained lets inputs of unknown origin pass. Tag, if set, demands that a CI job built or fetched the file for
	// that Git tag. Options has the details of both.
	AllowUnexplained bool
	Tag              string // Source is read at this tag's commit
}

// OpenCheckout reads the commit that a clone has checked out.
func OpenCheckout(ctx context.Context, dir string) (*Checkout, error) {
	return openCheckout(ctx, dir, "")
}

// openCheckout reads the commit of a tag. If tag is empty, it reads the commit that is checked out.
func openCheckout(ctx context.Context, dir, tag string) (*Checkout, error) {
	revision := "HEAD"
	if tag != "" {
		found, err := checkout.FindTag(ctx, dir, tag)
		if err != nil {
			return nil, err
		}
		revision = found.Commit
	}
	c, err := source.At(ctx, dir, revision)
	if err != nil {
		return nil, err
	}
	files := make(map[string]commitFile, len(c.Files))
	for name, f := range c.Files {
		files[name] = commitFile{f.SHA256, f.Written, f.Target, f.Executable}
	}
	top, err := filepath.EvalSymlinks(dir) // resolve links first, or the ".." below could lead to the wrong directory
	if err != nil {
		return nil, err
	}
	top = filepath.Join(top, strings.Repeat("../", strings.Count(c.Dir, "/")))
	out := newCheckout(c.ID, c.Dir, files)
	out.unfetched = c.Unfetched
	out.read = func(name string) []byte {
		if raw := checkout.Show(ctx, top, c.ID, name); sha256.Sum256(raw) == files[name].sum {
			return raw
		}
		return nil
	}
	out.deriveGit = func(dir string, u *upload) (smallGit, error) {
		d, err := checkout.Derive(ctx, top, c.ID, dir, checkout.Seen{Sizes: u.sizes, Sums: u.git})
		return smallGit{files: d.Files, lacks: d.Lacks, otherHistory: d.OtherHistory}, err
	}
	out.readJobs()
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
	checkout, opened := r.Checkout, make(chan error, 1)
	go func() {
		var err error
		if checkout == nil && r.Source != "" {
			checkout, err = openCheckout(ctx, r.Source, r.Tag)
		}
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
	o.inWorkspace = inWorkspace
	if o.Now.IsZero() {
		o.Now = time.Now()
	}
	q := startCheck(p, d.Artifact, o) // check the evidence while git reads the commit
	if err := <-opened; err != nil {
		return nil, err
	}
	q.Checkout = checkout
	return q.finish(), nil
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
