//go:build !js

package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"gavel/internal/base/shortid"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
)

// Today is a callback that asks a running farm for the steps that led to a file. If the farm has no steps that this user may read, the
// callback returns a nil proof, and gives the reason in `lacking`.
type Today func(ctx context.Context, r *Request, file lineage.Sum) (_ *lineage.Proof, lacking string, _ error)

// CheckBundle checks the request's file against its bundle. Then it checks the steps that made the build's inputs. It gets
// those steps from the callback `today`, which may be nil, or else from the graph file beside the bundle. Every error is a
// *dossier.BadRequest.
func (r *Request) CheckBundle(ctx context.Context, today Today) (*dossier.Report, error) {
	r = new(*r)
	r.ReadOnce()
	report, err := r.Request.Check(ctx)
	if err != nil {
		return nil, err
	}
	if r.WithdrawnBy != "" && report.Genuine() && (r.AsOf == "" || !r.listsWithdrawal(report.Build)) {
		report.Fail("the farm says that the result was withdrawn: challenge %s found another result. The status list does not show that yet", r.WithdrawnBy)
		if report.Assurance != nil {
			report.Assurance.Withdrawn = true
		}
	}
	if r.AllOutputs != nil && report.Genuine() {
		r.compareOutputs(report)
	}
	b := &Bundle{Report: report, needsSteps: r.Bar().Counts() || r.Policy != ""}
	if err := r.checkJobFlag(); err != nil {
		return nil, err
	}
	switch {
	case r.Source != "" && report.Genuine():
		err = r.compareBundle(ctx, b, today)
	case !r.Alone && !r.OfNoStep && b.shouldCheckInputs():
		err = r.checkBelow(ctx, b, today)
	}
	if bad := new(dossier.BadRequest); err != nil && !errors.As(err, &bad) {
		err = &dossier.BadRequest{Err: err}
	}
	if err != nil {
		return nil, err
	}
	return report, nil
}

// listsWithdrawal reports whether the request's status list says that the build's result was withdrawn. If so, the check of the bundle
// has already compared the date of the withdrawal with r.AsOf.
func (r *Request) listsWithdrawal(id string) bool {
	o, err := r.optionsBelow(cmp.Or(r.With, filepath.Dir(r.Bundle)))
	if err != nil {
		return false
	}
	build, _ := shortid.Whole(id) // an invalid id gives zeros, which match no build
	return slices.ContainsFunc(o.StatusLists, func(raw []byte) (listed bool) {
		if list, err := logleaves.ReadUnverifiedStatus(raw); err == nil {
			_, _, listed = list.Withdrawn(build)
		}
		return listed
	})
}

func (r *Request) checkBelow(ctx context.Context, b *Bundle, today Today) error {
	dir := cmp.Or(r.With, filepath.Dir(r.Bundle))
	if today != nil {
		switch p, lacking, err := today(ctx, r, b.file()); {
		case ctx.Err() != nil:
			return &dossier.BadRequest{Err: fmt.Errorf("interrupted before everything was read: %w", ctx.Err())}
		case err != nil && b.needsSteps:
			b.noteUnavailableSteps(quoteIfUnprintable(err.Error()))
			return nil
		case err != nil:
			b.Weaken(headline.Unchecked, "the farm did not return the steps that made its inputs: "+quoteIfUnprintable(err.Error()))
		case p == nil:
			b.noteUnavailableSteps(lacking)
		default:
			o, err := r.optionsBelow(dir)
			o.lenient = r.Checkout == nil
			if err == nil { // a failed step's output counts as unexplained, as it does in a saved graph, which omits such steps
				b.checkGraph(p, "the farm", o)
			}
			return err
		}
	}
	switch raw, err := readBeside(filepath.Join(dir, lineage.GraphFile), lineage.MaxProofBytes); {
	case errors.Is(err, fs.ErrNotExist) && today == nil:
		b.noteUncheckedSteps(noGraph)
	case errors.Is(err, fs.ErrNotExist):
	case errors.Is(err, fs.ErrPermission):
		b.noteUnavailableSteps("only its owner may read " + lineage.GraphFile)
	case err != nil:
		b.unusable(err)
	default:
		o, err := r.optionsBelow(dir)
		if err == nil {
			b.checkSavedGraph(raw, o)
		}
		return err
	}
	return nil
}

// optionsBelow returns the options for checking the steps that made the inputs. Trust settings and status list are the same as for the bundle.
func (r *Request) optionsBelow(dir string) (Options, error) {
	asked := r.Request
	asked.File, asked.Key = os.DevNull, "" // File may be a pipe that was already read, and Key applies only to the bundle
	d, err := asked.Demands()
	if err != nil {
		return Options{}, err
	}
	if d.Status == nil {
		if beside, _ := readBeside(filepath.Join(dir, dossier.FileStatus), logleaves.MaxStatusBytes); len(beside) > 0 { // the bundle check reports a missing list
			d.StatusLists = [][]byte{beside}
		}
	}
	return Options{Trust: d.Trust, Cluster: d.Cluster, StatusLists: d.StatusLists, Bar: d.Bar, Policy: d.Policy, Now: cmp.Or(d.Trust.AsOf, time.Now()), inWorkspace: inWorkspace, Checkout: r.Checkout, Path: r.File, Job: r.Job}, nil
}

// readBeside reads at most limit+1 bytes of a file beside the bundle. The directory is untrusted, so special files such as pipes are refused.
func readBeside(path string, limit int64) ([]byte, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	return raw, errors.Join(err, f.Close())
}
